CREATE TABLE IF NOT EXISTS conclave_fence_floor (origin varbinary(255), id bigint, token bigint NOT NULL, PRIMARY KEY (origin, id))
  ENGINE = InnoDB;

INSERT IGNORE INTO conclave_fence_floor VALUES ('', 0, 0);

CREATE TRIGGER IF NOT EXISTS conclave_fence_floor BEFORE INSERT ON conclave_fence FOR EACH ROW
  SET NEW.token = GREATEST(NEW.token, (
    SELECT COALESCE(MIN(IF(origin = '', NULL, token)), 0) FROM conclave_fence_floor
    WHERE origin IN ('', CAST(NEW.origin AS BINARY)) AND id IN (0, NEW.id) LOCK IN SHARE MODE));
