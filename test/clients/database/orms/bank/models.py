"""The model of the tests with Django."""

from django.db import models


class Account(models.Model):  # type: ignore[misc]  # Django has no annotations
    balance = models.IntegerField()

    class Meta:
        app_label, db_table = "bank", "account"
