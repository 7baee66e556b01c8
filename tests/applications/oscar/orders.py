"""Places, pays and cancels orders with the classes behind Oscar's checkout and dashboard."""

import os
from decimal import Decimal

import order_lock
from django.contrib.auth.models import User
from django.db import connection
from oscar.apps.basket.models import Basket
from oscar.apps.checkout.applicator import SurchargeList, SurchargePrice
from oscar.apps.checkout.calculators import OrderTotalCalculator
from oscar.apps.checkout.mixins import OrderPlacementMixin
from oscar.apps.checkout.surcharges import FlatCharge
from oscar.apps.customer.models import ProductAlert
from oscar.apps.offer.applicator import Applicator
from oscar.apps.order import processing
from oscar.apps.order.exceptions import InvalidOrderStatus
from oscar.apps.order.models import Order, PaymentEventType, ShippingEventType
from oscar.apps.order.utils import OrderCreator
from oscar.apps.partner.models import StockRecord
from oscar.apps.partner.strategy import Selector
from oscar.apps.payment.models import SourceType
from oscar.apps.shipping.methods import FixedPrice
from oscar.apps.voucher.models import Voucher

PAYMENT_METHOD = os.getenv("SHOP_PAYMENT_METHOD")

handler = order_lock.EventHandler() if os.getenv("SHOP_LOCKS_ORDERS") == "true" else processing.EventHandler()


def place(kind):
    match kind:
        case "plain":
            order = check_out({"tea": 2, "shirt": 3})
        case "last-piece":
            order = check_out({"vase": 1})
            ProductAlert.objects.create(product=order.lines.get().product, user=User.objects.get())
        case "untracked":
            order = check_out({"ebook": 2, "tea": 1})
        case "voucher":
            order = check_out({"tea": 4}, voucher="SAVE")
        case "line-released":
            order = check_out({"tea": 2, "shirt": 3})
            handler.cancel_stock_allocations(order, [order.lines.first()])
        case "card":
            order = check_out({"tea": 1}, source="card")
        case "no-source":
            order = check_out({"tea": 1}, source=None)
        case "partly-paid":
            order = check_out({"tea": 1})
            order.sources.get().debit(Decimal(1))
        case "payment-event":
            order = check_out({"tea": 1})
            handler.create_payment_event(order, PaymentEventType.objects.create(name="Held"), order.total_incl_tax)
        case "shipped":
            order = check_out({"tea": 1})
            handler.handle_shipping_event(order, ShippingEventType.objects.create(name="Sent"), order.lines.all(), [1])

    return order.id


def check_out(quantities, voucher=None, source=PAYMENT_METHOD):
    """Places an order with taxed shipping and a surcharge."""
    customer = User.objects.get()
    basket = Basket.objects.create()
    basket.strategy = Selector().strategy()
    for sku, quantity in quantities.items():
        basket.add_product(StockRecord.objects.get(partner_sku=sku).product, quantity)

    if voucher:
        basket.vouchers.add(Voucher.objects.get(code=voucher))
        Applicator().apply(basket, customer)
        assert basket.total_discount > 0

    shipping = FixedPrice(Decimal(5), Decimal(6))
    charge = shipping.calculate(basket)
    fee = FlatCharge(excl_tax=Decimal(1), incl_tax=Decimal(1))
    surcharges = SurchargeList([SurchargePrice(fee, fee.calculate(basket))])
    total = OrderTotalCalculator().calculate(basket, charge, surcharges)

    order = OrderCreator().place_order(basket, total, shipping, charge, user=customer, surcharges=surcharges)
    basket.submit()
    if source:
        source_type = SourceType.objects.get(code=source)
        order.sources.create(source_type=source_type, reference=f"pi_{order.id}").allocate(total.incl_tax)

    return order


def pay(order_id):
    order = Order.objects.get(id=order_id)

    # Tests hold this lock to pause a payment that has read its order.
    with connection.cursor() as cursor:
        cursor.execute("select pg_advisory_xact_lock_shared(1)")

    try:
        handler.handle_order_status_change(order, "Being processed")
    except InvalidOrderStatus:
        return "rejected"

    source = order.sources.get()
    source.debit(reference=source.reference)

    checkout = OrderPlacementMixin()
    checkout.add_payment_event("Paid", source.amount_debited, source.reference)
    checkout.save_payment_events(order)

    return "paid"


def cancel(order_id):
    order = Order.objects.get(id=order_id)
    handler.handle_order_status_change(order, "Cancelled")
    handler.cancel_stock_allocations(order)

    return order.status
