"""Django view through which Overdue cancels an unpaid order, or records a payment that the shop has missed."""

from typing import Any

from django.conf import settings
from django.db import transaction
from django.http import HttpRequest, HttpResponse
from oscar.core.loading import get_class, get_model
from standardwebhooks.webhooks import Webhook, WebhookVerificationError

handler = get_class("order.processing", "EventHandler")()
webhook = Webhook(settings.OVERDUE_SHOP_HOOK_KEY)  # Since version 1.1, an empty key raises an error.


def overdue_hook(request: HttpRequest) -> HttpResponse:
    try:
        call = webhook.verify(request.body, dict(request.headers))
    except (WebhookVerificationError, ValueError):
        return HttpResponse(status=401)

    if call["action"] in ("close", "pay"):
        with transaction.atomic():
            close_or_pay(call)

    return HttpResponse()


def close_or_pay(call: dict[str, Any]) -> None:
    order = get_model("order", "Order").objects.select_for_update().filter(pk=call["order_id"]).first()
    if not order or order.status != "Pending" or order.sources.filter(amount_debited__gt=0).exists():
        return

    # Sorted, so that concurrent closes do not deadlock on the stock.
    lines = order.lines.order_by("stockrecord_id")

    if call["action"] == "close":
        handler.handle_order_status_change(order, "Cancelled")
        handler.cancel_stock_allocations(order, lines)
    else:
        amount, reference = order.total_incl_tax, call["receipt"]["transaction_id"]
        paid, _ = get_model("order", "PaymentEventType").objects.get_or_create(name="Paid")

        handler.handle_order_status_change(order, "Being processed")
        order.sources.get(reference=call["receipt"]["trade_no"]).debit(amount, reference)
        handler.handle_payment_event(order, paid, amount, lines, [line.quantity for line in lines], reference=reference)
