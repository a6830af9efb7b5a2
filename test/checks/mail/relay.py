"""An SMTP relay that requires STARTTLS and a login, and prints each mail decoded, as a line of JSON.

It rejects unknown@, defers the first mail to busy@, and never replies to slow@.
If the login is a URL, it accepts only XOAUTH2, and asks that URL whether the client's response is valid.
"""

import asyncio
import email
import email.policy
import json
import ssl
import sys
import urllib.request

from aiosmtpd.smtp import SMTP, AuthResult

port, certificate, login = sys.argv[1:]


class Handler:
    has_deferred = False

    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith("unknown@"):
            return "550 5.1.1 No such mailbox"
        if address.startswith("busy@") and not self.has_deferred:
            self.has_deferred = True
            print("deferred")
            return "451 4.7.1 Try again later"
        if address.startswith("slow@"):
            print("hanging")
            try:
                await asyncio.Event().wait()
            finally:
                print("abandoned")
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        message = email.message_from_bytes(envelope.content, policy=email.policy.default)
        print(json.dumps({"recipients": envelope.rcpt_tos, "headers": dict(message), "text": message.get_content()}))
        return "250 OK"


class TokenSMTP(SMTP):
    # The limit for a response to a challenge (RFC 4954, section 4). Commands keep their limit of 512 bytes.
    line_length_limit = 12288

    def __init__(self, handler, **options):
        super().__init__(handler, auth_exclude_mechanism=["LOGIN", "PLAIN"], **options)

    async def auth_XOAUTH2(self, _, args):
        response = await self.challenge_auth("")
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(login, response) as verdict:
            refusal = verdict.read().decode()
        return AuthResult(success=not refusal, handled=False, message=refusal or None)


def authenticate(server, session, envelope, mechanism, given):
    return AuthResult(success=given.login + b":" + given.password == login.encode(), handled=False)


async def serve():
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate)
    handler = Handler()
    security = {"tls_context": tls, "require_starttls": True, "auth_required": True, "authenticator": authenticate}
    loop = asyncio.get_running_loop()
    protocol = TokenSMTP if login.startswith("http:") else SMTP
    await loop.create_server(lambda: protocol(handler, hostname="localhost", **security), "127.0.0.1", int(port))
    print("listening")
    # The relay ends with its standard input, and so never outlives the check.
    await asyncio.to_thread(sys.stdin.read)


asyncio.run(serve())
