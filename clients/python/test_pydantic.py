"""Tests jobs with Pydantic models. The python-sdk check installs Pydantic and runs this file."""

import unittest
from datetime import date
from typing import Annotated, Any

from pydantic import AfterValidator, BaseModel, Field, SecretStr

import xcron
from test_jobs import AppTestCase


class Invoice(BaseModel, strict=True):
    total_cents: int = Field(alias="totalCents", gt=0)
    due: date


class Receipt(BaseModel):
    paid_cents: int = Field(serialization_alias="paidCents")


class Login(BaseModel):
    password: SecretStr


class Price(BaseModel):
    cents: Annotated[int, AfterValidator(lambda euros: euros * 100)]


class Models(AppTestCase):
    def test_a_model_validates_the_payload(self) -> None:
        @self.app.job
        def charge(invoice: Invoice) -> Receipt:
            return Receipt(paid_cents=invoice.total_cents)

        self.start(self.app)
        self.assertEqual(charge.enqueue(Invoice(totalCents=7, due=date(2030, 1, 1))).result(60), {"paidCents": 7})
        invalid: Any = {"totalCents": 0, "due": "2030-01-01"}
        with self.assertRaisesRegex(xcron.XcronError, "greater than 0"):
            charge.enqueue(invalid)

    def test_a_payload_that_would_change_is_rejected(self) -> None:
        @self.app.job
        def log_in(logins: list[Login]) -> None: ...

        @self.app.job
        def charge(price: Price) -> None: ...

        with self.assertRaisesRegex(xcron.XcronError, "Login changes"):
            log_in.enqueue([Login(password=SecretStr("a"))])
        with self.assertRaisesRegex(xcron.XcronError, "Price changes"):
            charge.enqueue(Price(cents=1))


if __name__ == "__main__":
    unittest.main()
