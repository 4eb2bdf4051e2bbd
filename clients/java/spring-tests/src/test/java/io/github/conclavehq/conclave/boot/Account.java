package io.github.conclavehq.conclave.boot;

import jakarta.persistence.Entity;
import jakarta.persistence.Id;

@Entity(name = "wallet")
public class Account {
    @Id
    long id;

    long balance;

    protected Account() {}

    Account(long id) {
        this.id = id;
    }

    void add(long amount) {
        balance += amount;
    }
}
