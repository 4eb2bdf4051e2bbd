CREATE TABLE IF NOT EXISTS conclave_fence_floor (origin text, id bigint, token bigint NOT NULL, PRIMARY KEY (origin, id));

INSERT INTO conclave_fence_floor VALUES ('', 0, 0) ON CONFLICT DO NOTHING;

DO $do$ BEGIN
  CREATE OR REPLACE FUNCTION conclave_fence_floor() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
  DECLARE lowest bigint;
  BEGIN
    IF current_setting('transaction_isolation') <> 'read committed' THEN
      /* This fails if a floor has risen since the snapshot. */
      INSERT INTO conclave_fence_floor VALUES ('', 0, 0) ON CONFLICT DO NOTHING;
    END IF;
    SELECT min(token) INTO lowest FROM conclave_fence_floor WHERE origin = NEW.origin AND id IN (0, NEW.id);
    IF NEW.token < lowest THEN
      UPDATE conclave_fence SET token = lowest WHERE id = NEW.id;
    END IF;
    RETURN NULL;
  END $$;
  EXECUTE format('ALTER FUNCTION conclave_fence_floor() SET search_path = %I, %s, pg_temp', current_schema(),
    (SELECT relnamespace::regnamespace FROM pg_class WHERE oid = 'conclave_fence'::regclass));
END $do$;

CREATE OR REPLACE TRIGGER conclave_fence_floor AFTER INSERT ON conclave_fence
  FOR EACH ROW EXECUTE FUNCTION conclave_fence_floor();
