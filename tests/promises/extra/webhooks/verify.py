"""Verifies the webhook on stdin ({key, headers, body}) with the Standard Webhooks library."""

import json
import sys

from standardwebhooks.webhooks import Webhook, WebhookVerificationError

delivery = json.load(sys.stdin)

try:
    Webhook(delivery["key"]).verify(delivery["body"], delivery["headers"])
    print("ok")
except WebhookVerificationError as error:
    print("rejected:", error)
