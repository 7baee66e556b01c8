"""Routes of the test shop: the actions of tests, the webhook, and Oscar's pages, to which its mail links."""

import orders
from django.apps import apps
from django.http import HttpResponse
from django.urls import include, path
from django.views.decorators.csrf import csrf_exempt
from overdue_webhook import order_closed

ACTIONS = {"place": orders.place, "pay": orders.pay, "cancel": orders.cancel}


def run_action(request, action, argument):
    return HttpResponse(str(ACTIONS[action](argument)))


urlpatterns = [
    path("test/<action>/<argument>", csrf_exempt(run_action)),
    path("overdue", csrf_exempt(order_closed)),
    path("", include(apps.get_app_config("oscar").urls[0])),
]
