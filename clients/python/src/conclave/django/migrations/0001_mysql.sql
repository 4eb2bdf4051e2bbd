CREATE TABLE IF NOT EXISTS conclave_outbox (
  seq     bigint AUTO_INCREMENT PRIMARY KEY,
  id      char(36) NOT NULL DEFAULT (uuid()),
  queue   text     NOT NULL,
  body    longblob NOT NULL,
  options text     NOT NULL DEFAULT ('{}'),
  error   text
) ENGINE = InnoDB COLLATE = utf8mb4_bin;

CREATE TABLE IF NOT EXISTS conclave_outbox_relay (id int PRIMARY KEY, origin text NOT NULL, relay_key text NOT NULL)
  ENGINE = InnoDB COLLATE = utf8mb4_bin;

CREATE TABLE IF NOT EXISTS conclave_outbox_relayed (
  id         char(36) PRIMARY KEY,
  seq        bigint   NOT NULL,
  queue      text     NOT NULL,
  body       longblob NOT NULL,
  options    text     NOT NULL,
  relayed_at datetime(6) NOT NULL,
  INDEX (relayed_at, seq)
) ENGINE = InnoDB COLLATE = utf8mb4_bin;

CREATE TABLE IF NOT EXISTS conclave_fence (
  id     bigint PRIMARY KEY,
  name   text   NOT NULL,
  origin text   NOT NULL,
  token  bigint NOT NULL
) ENGINE = InnoDB CHARACTER SET = utf8mb4;
