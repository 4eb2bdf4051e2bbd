"""The model of the tests with SQLAlchemy."""

import os
from typing import Any

from sqlalchemy import Engine, create_engine
from sqlalchemy.ext.asyncio import AsyncEngine, AsyncSession, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

URL = os.environ["DATABASE_URL"]
POOLED = os.environ.get("POOLED") == "true"

if not hasattr(Session, "get_one"):  # before SQLAlchemy 2.0.22
    Session.get_one, AsyncSession.get_one = Session.get, AsyncSession.get  # type: ignore[method-assign,assignment]


class Base(DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "account"
    id: Mapped[int] = mapped_column(primary_key=True)
    balance: Mapped[int]


def blocking_engine(**options: Any) -> Engine:
    url = URL.replace("postgres:", "postgresql+psycopg:").replace("mysql:", "mysql+pymysql:")
    unprepared = {"prepare_threshold": None} if POOLED else {}
    return create_engine(url, pool_pre_ping=True, connect_args=unprepared, **options)


def asyncio_engine() -> AsyncEngine:
    if POOLED:
        url = URL.replace("postgres:", "postgresql+psycopg:")
        return create_async_engine(url, pool_pre_ping=True, connect_args={"prepare_threshold": None})
    return create_async_engine(URL.replace("postgres:", "postgresql+asyncpg:"), pool_pre_ping=True)
