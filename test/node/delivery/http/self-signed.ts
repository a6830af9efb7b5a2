import { generateKeyPairSync, type KeyObject, sign } from 'node:crypto';

export interface KeyAndCertificate {
  readonly key: string;
  readonly cert: string;
}

interface CertificateAuthority extends KeyAndCertificate {
  /** Issues a certificate for a DNS name, signed by this authority. */
  issue(dnsName: string): KeyAndCertificate;
}

/**
 * Creates a self-signed certificate for one test run: X.509 v3 (RFC 5280 §4.1) with EC P-256. The DER is encoded
 * manually, because Node can parse certificates but not create them, and private keys do not belong in a repository.
 */
export function createSelfSigned(dnsName: string): KeyAndCertificate {
  const keys = generateKeys();
  return createCertificate(dnsName, keys, { name: dnsName, key: keys.privateKey }, subjectAltName(dnsName));
}

export function createAuthority(name: string): CertificateAuthority {
  const keys = generateKeys();
  const issuer = { name, key: keys.privateKey };
  // basicConstraints, critical: this is a CA.
  const isAuthority = extension(0x13, sequence(der(0x01, Buffer.from([0xff]))), der(0x01, Buffer.from([0xff])));
  return {
    ...createCertificate(name, keys, issuer, isAuthority),
    issue: (dnsName) => createCertificate(dnsName, generateKeys(), issuer, subjectAltName(dnsName)),
  };
}

const generateKeys = () => generateKeyPairSync('ec', { namedCurve: 'P-256' });

function createCertificate(
  subject: string,
  { privateKey, publicKey }: ReturnType<typeof generateKeys>,
  issuer: { readonly name: string; readonly key: KeyObject },
  extensions: Buffer,
): KeyAndCertificate {
  const ecdsaWithSha256 = sequence(oid([0x2a, 0x86, 0x48, 0xce, 0x3d, 0x04, 0x03, 0x02]));
  const commonName = (text: string): Buffer =>
    sequence(der(0x31, sequence(oid([0x55, 0x04, 0x03]), der(0x0c, Buffer.from(text)))));
  const day = (offset: number): Buffer => {
    const iso = new Date(Date.now() + offset * 86_400_000).toISOString();
    return der(0x18, Buffer.from(`${iso.slice(0, 19).replace(/[-:T]/g, '')}Z`));
  };
  const body = sequence(
    der(0xa0, der(0x02, Buffer.from([2]))),
    der(0x02, Buffer.from([1])),
    ecdsaWithSha256,
    commonName(issuer.name),
    sequence(day(-1), day(1)),
    commonName(subject),
    publicKey.export({ type: 'spki', format: 'der' }),
    der(0xa3, sequence(extensions)),
  );
  const signature = sign('sha256', body, issuer.key);
  const cert = sequence(body, ecdsaWithSha256, der(0x03, Buffer.from([0]), signature));
  const lines = cert.toString('base64').match(/.{1,64}/g) ?? [];
  return {
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
    cert: `-----BEGIN CERTIFICATE-----\n${lines.join('\n')}\n-----END CERTIFICATE-----\n`,
  };
}

const subjectAltName = (dnsName: string): Buffer => extension(0x11, sequence(der(0x82, Buffer.from(dnsName))));

function extension(id: number, value: Buffer, ...critical: Buffer[]): Buffer {
  return sequence(oid([0x55, 0x1d, id]), ...critical, der(0x04, value));
}

function der(tag: number, ...parts: Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const length =
    content.length < 0x80
      ? [content.length]
      : content.length < 0x100
        ? [0x81, content.length]
        : [0x82, content.length >> 8, content.length & 0xff];
  return Buffer.concat([Buffer.from([tag, ...length]), content]);
}

const sequence = (...parts: Buffer[]): Buffer => der(0x30, ...parts);
const oid = (bytes: number[]): Buffer => der(0x06, Buffer.from(bytes));
