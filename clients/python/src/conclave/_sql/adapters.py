"""Recognizes the library of a connection. An ORM is imported only if the application has imported it."""

import sys
from typing import Any

from ..errors import InvalidArgument
from .dialects import wrap
from .driver import Adapter, Driver
from .orm import Orm


def adapt(target: Any, dialect: str, asynchronous: bool) -> Adapter:
    if orm := adapt_orm(target, dialect, asynchronous):
        return orm
    if _belongs_to_orm(target):
        raise InvalidArgument(
            "this connection belongs to an ORM, whose writes would bypass the fence; "
            "pass the SQLAlchemy session or django.db.connection itself"
        )
    return Driver(wrap(target, dialect, asynchronous))


def adapt_orm(target: Any, dialect: str | None, asynchronous: bool) -> Orm | None:
    modules = [kind.__module__ for kind in type(target).__mro__]
    if any(
        name.startswith(("sqlalchemy.orm", "sqlalchemy.engine.base", "sqlalchemy.ext")) for name in modules
    ):
        from .alchemy import Alchemy

        return Alchemy(target, dialect, asynchronous)
    if "django.db.backends.base.base" in modules or "django.utils.connection" in modules:
        from .django import Django

        return Django(target, dialect, asynchronous)
    return None


def _belongs_to_orm(raw: Any) -> bool:
    if raw is None:
        return False
    if "sqlalchemy.orm" in sys.modules:
        from . import alchemy as _sql_alchemy

        if _sql_alchemy.owns(raw):
            return True
    if "django.db" in sys.modules:
        from . import django as _sql_django

        return _sql_django.owns(raw)
    return False
