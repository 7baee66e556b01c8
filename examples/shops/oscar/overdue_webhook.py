"""Django view that sends Oscar's back-in-stock mail when Overdue has closed an order."""

from django.conf import settings
from django.db import transaction
from django.http import HttpRequest, HttpResponse
from oscar.core.loading import get_class, get_model
from standardwebhooks.webhooks import Webhook, WebhookVerificationError

AlertsDispatcher = get_class("customer.alerts.utils", "AlertsDispatcher")
Product = get_model("catalogue", "Product")


def order_closed(request: HttpRequest) -> HttpResponse:
    webhook = Webhook(settings.ORDER_WEBHOOK_KEY)
    try:
        event = webhook.verify(request.body, dict(request.headers))
    except (WebhookVerificationError, ValueError):
        return HttpResponse(status=401)

    if event["type"] == "order.closed":
        send_product_alerts(event["subject"])

    return HttpResponse(status=204)


def send_product_alerts(order_id: str) -> None:
    """Oscar closes each alert that it sends, so a repeated event sends nothing."""
    products = Product.objects.filter(line__order_id=order_id).order_by("id")

    # The lock keeps concurrent events from sending the same alert. `no_key` lets checkouts continue.
    with transaction.atomic():
        for product in products.select_for_update(of=["self"], no_key=True):
            AlertsDispatcher().send_product_alert_email_for_user(product)
