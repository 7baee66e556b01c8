"""Overdue's hook for the shops in sample.sql and sharded.sql; see docs/guides/connect-with-a-hook.md.

    OVERDUE_SHOP_HOOK_KEY=whsec_... python3 sample_hook.py DATABASE_URL PORT
"""

import os
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg
from standardwebhooks.webhooks import Webhook, WebhookVerificationError

DATABASE_URL, PORT = sys.argv[1], int(sys.argv[2])
webhook = Webhook(os.environ["OVERDUE_SHOP_HOOK_KEY"])  # Since version 1.1, an empty key raises an error.


def hook(body: bytes, headers: dict[str, str]) -> int:
    """Handles a request, and returns the status of the response."""
    try:
        request = webhook.verify(body, headers)
    except (WebhookVerificationError, ValueError):
        return 401

    if request["action"] in ("close", "pay"):
        with psycopg.connect(DATABASE_URL) as db:  # one transaction
            order = [request["order_id"]]
            status = db.execute("select lock_order(%s)", order).fetchone()
            if status == ("new",) and request["action"] == "close":
                db.execute("call cancel_order(%s)", order)
            elif status == ("new",):
                db.execute("call pay_order(%s)", order)

    return 200


class Handler(BaseHTTPRequestHandler):
    """Stands in for your web framework, which returns 500 after an exception."""

    def do_POST(self) -> None:
        status = 500
        try:
            body = self.rfile.read(int(self.headers.get("content-length", 0)))
            status = hook(body, dict(self.headers))
        finally:
            self.send_response(status)
            self.end_headers()

    def log_request(self, code: int | str = "-", size: int | str = "-") -> None:
        """Logs nothing, because the guide runs the hook in the reader's terminal."""


if __name__ == "__main__":
    ThreadingHTTPServer(("127.0.0.1", PORT), Handler).serve_forever()
