"""Keeps Oscar from overwriting the status of an order that Overdue has just closed."""

from typing import Any

from django.db import transaction
from oscar.apps.order import processing


class EventHandler(processing.EventHandler):  # type: ignore[misc]  # Oscar has no type annotations.
    def handle_order_status_change(self, order: Any, new_status: str, note_msg: str | None = None) -> None:
        """Locks the order and reloads its status. Raises `InvalidOrderStatus` if the order is cancelled."""
        with transaction.atomic():
            order.status = type(order).objects.select_for_update().get(pk=order.pk).status
            super().handle_order_status_change(order, new_status, note_msg)
