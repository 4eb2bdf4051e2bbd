"""The models of the tests with Django."""

from django.db import models


class Account(models.Model):  # type: ignore[misc]  # Django has no annotations
    balance = models.IntegerField()

    class Meta:
        app_label, db_table = "bank", "account"


class Order(models.Model):  # type: ignore[misc]
    account = models.ForeignKey(Account, models.DO_NOTHING, db_constraint=False, default=1)
    total = models.IntegerField(default=0)
    changed = models.DateTimeField(auto_now=True)

    # As the FieldTracker of django-model-utils does, it keeps the method that Django had at the import.
    refresh_from_db = models.Model.refresh_from_db

    class Meta:
        app_label, db_table = "bank", "bank_order"
