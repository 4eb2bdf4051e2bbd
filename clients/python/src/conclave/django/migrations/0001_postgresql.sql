CREATE TABLE IF NOT EXISTS conclave_outbox (
  seq     bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  id      uuid  NOT NULL DEFAULT gen_random_uuid(),
  queue   text  NOT NULL,
  body    bytea NOT NULL,
  options text  NOT NULL DEFAULT '{}',
  error   text
);

CREATE TABLE IF NOT EXISTS conclave_outbox_relay (id int PRIMARY KEY, origin text NOT NULL, relay_key text NOT NULL);

CREATE TABLE IF NOT EXISTS conclave_outbox_relayed (
  id         uuid   PRIMARY KEY,
  seq        bigint NOT NULL,
  queue      text   NOT NULL,
  body       bytea  NOT NULL,
  options    text   NOT NULL,
  relayed_at timestamptz NOT NULL,
  UNIQUE (relayed_at, seq, id)
);

CREATE TABLE IF NOT EXISTS conclave_fence (
  id     bigint PRIMARY KEY,
  name   text   NOT NULL,
  origin text   NOT NULL,
  token  bigint NOT NULL
);

CREATE OR REPLACE FUNCTION conclave_outbox_notify() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  /* Transactions that notify commit one at a time, so only one of several concurrent ones does. */
  IF pg_try_advisory_xact_lock(1668247139, TG_RELID::int) THEN
    NOTIFY conclave_outbox;
  END IF;
  RETURN NULL;
END $$;

CREATE OR REPLACE TRIGGER conclave_outbox_notify AFTER INSERT ON conclave_outbox
  FOR EACH STATEMENT EXECUTE FUNCTION conclave_outbox_notify();
