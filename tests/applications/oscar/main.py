"""Commands of the test shop. ../shop.rs describes them."""

import copy
import os
import sys
from decimal import Decimal

import django
from django.core.management import call_command
from django.db import connection
from oscar.core.loading import get_model


def install():
    call_command("migrate", verbosity=0)

    # The factories can only be imported after `django.setup()`.
    from oscar.test import factories

    def add_product(sku, **fields):
        return factories.create_product(title=sku, partner_sku=sku, price=Decimal("12.35"), **fields)

    add_product("tea", num_in_stock=100_000)
    add_product("vase", num_in_stock=1).stockrecords.update(low_stock_threshold=1)

    # A variant from a second partner. Its low-stock alert stays open after a close.
    shirts = factories.create_product(title="shirts", structure="parent")
    shirt = factories.ProductFactory(parent=shirts, structure="child", product_class=None, stockrecords=None)
    factories.create_stockrecord(shirt, partner_sku="shirt", partner_name="Tailor", num_in_stock=100_000)
    shirt.stockrecords.update(low_stock_threshold=200_000)

    factories.ProductClassFactory(name="Downloads", track_stock=False)
    add_product("ebook", product_class="Downloads")

    factories.create_voucher(code="SAVE")
    factories.UserFactory()
    for code in ["bank-transfer", "card", "stripe"]:
        factories.SourceTypeFactory(name=code, code=code)


def serve():
    call_command("runserver", f"127.0.0.1:{os.environ['SHOP_PORT']}", use_reloader=False, skip_checks=True)


def migrate():
    """Reverts and reapplies Oscar's last migrations of orders, and widens columns that the shop file reads."""
    call_command("migrate", "order", "0018")
    call_command("migrate")

    order = get_model("order", "Order")
    for name, limit in [("status", "max_length"), ("currency", "max_length"), ("total_incl_tax", "max_digits")]:
        field = order._meta.get_field(name)
        wider = copy.copy(field)
        setattr(wider, limit, 200)

        with connection.schema_editor() as editor:
            editor.alter_field(order, field, wider)


os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
django.setup()
{"install": install, "serve": serve, "migrate": migrate}[sys.argv[1]]()
