"""Settings of the test shop."""

import os

import oscar
from oscar.defaults import *
from psycopg.conninfo import conninfo_to_dict

connection_options = conninfo_to_dict(os.environ["SHOP_DATABASE_URL"])
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": connection_options.pop("dbname"),
        "OPTIONS": connection_options,
        "ATOMIC_REQUESTS": True,
    }
}

ALLOWED_HOSTS = ["127.0.0.1"]
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
EMAIL_BACKEND = "django.core.mail.backends.console.EmailBackend"
HAYSTACK_CONNECTIONS = {"default": {"ENGINE": "haystack.backends.simple_backend.SimpleEngine"}}
INSTALLED_APPS = [*oscar.INSTALLED_APPS, "sorl.thumbnail"]
MIDDLEWARE = ["django.middleware.csrf.CsrfViewMiddleware"]
ORDER_WEBHOOK_KEY = os.environ["ORDER_WEBHOOK_KEY"]
OVERDUE_SHOP_HOOK_KEY = os.environ["OVERDUE_SHOP_HOOK_KEY"]
ROOT_URLCONF = "urls"
SECRET_KEY = "for tests"
SITE_ID = 1
STATIC_URL = "/static/"
TEMPLATES = [{"BACKEND": "django.template.backends.django.DjangoTemplates", "APP_DIRS": True}]

# Failed requests print their traceback.
DEBUG_PROPAGATE_EXCEPTIONS = True

OSCAR_INITIAL_ORDER_STATUS = OSCAR_INITIAL_LINE_STATUS = "Pending"
OSCAR_ORDER_STATUS_PIPELINE = OSCAR_LINE_STATUS_PIPELINE = {
    "Pending": ["Being processed", "Cancelled"],
    "Being processed": ["Complete", "Cancelled"],
    "Complete": [],
    "Cancelled": [],
}
OSCAR_ORDER_STATUS_CASCADE = {status: status for status in OSCAR_ORDER_STATUS_PIPELINE}
