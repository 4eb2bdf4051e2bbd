CREATE TABLE IF NOT EXISTS conclave_task (
  id        uuid PRIMARY KEY,
  job       text NOT NULL,
  seen_at   timestamptz NOT NULL,
  succeeded boolean,
  outcome   bytea,
  UNIQUE (seen_at, id)
);
