"""Routes of the test shop: the actions of tests, webhook and hook, and Oscar's pages, to which its mail links."""

import runpy

import orders
from django.apps import apps
from django.http import HttpResponse
from django.test import override_settings
from django.urls import include, path
from django.views.decorators.csrf import csrf_exempt
from overdue_hook import overdue_hook
from overdue_webhook import order_closed


def load_hook(key):
    with override_settings(OVERDUE_SHOP_HOOK_KEY=key):
        runpy.run_module("overdue_hook")


ACTIONS = {
    "place": orders.place,
    "pay": orders.pay,
    "cancel": orders.cancel,
    "finish-jobs": lambda _: "Oscar has no jobs",
    "load-hook": load_hook,
}


def run_action(request, action):
    return HttpResponse(str(ACTIONS[action](request.body.decode())))


urlpatterns = [
    path("test/<action>", csrf_exempt(run_action)),
    path("overdue", csrf_exempt(order_closed)),
    path("overdue-hook", csrf_exempt(overdue_hook)),
    path("", include(apps.get_app_config("oscar").urls[0])),
]
