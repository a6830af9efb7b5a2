import { connect, createInbox } from 'nats';

/**
 * A stand-in for the few `nats` CLI subcommands that the docs use. The real CLI is a separate program and not an npm
 * package.
 */
const [subcommand = '', ...rest] = process.argv.slice(2).filter((word) => !word.startsWith('--'));
const connection = await connect({ servers: process.env.NATS_URL ?? '' });
const request = async (subject: string, body = ''): Promise<void> => {
  // Like the real command, this fails if there is no responder.
  const response = (await connection.request(subject, body, { timeout: 60_000 })).string();
  console.log(response);
  if (response.includes('validation_failed')) process.exitCode = 1;
};
if (subcommand === 'request') await request(rest[0] ?? '', rest[1]);
else if (subcommand === 'micro') await request('$SRV.PING');
else if (subcommand === 'sub') {
  const subscription = connection.subscribe(rest[0] ?? createInbox());
  console.log(`Subscribing on ${rest[0]}`);
  for await (const message of subscription) console.log(`Received on "${message.subject}"\n${message.string()}`);
} else {
  console.error(`the nats stub for the docs does not support ${subcommand}`);
  process.exitCode = 2;
}
await connection.close();
