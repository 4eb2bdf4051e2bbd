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
