CREATE TABLE IF NOT EXISTS conclave_task (
  id        char(36) PRIMARY KEY,
  job       text NOT NULL,
  seen_at   datetime(6) NOT NULL,
  succeeded boolean,
  outcome   longblob,
  INDEX (seen_at)
) ENGINE = InnoDB COLLATE = utf8mb4_bin;
