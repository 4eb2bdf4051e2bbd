INSERT INTO conclave_task (id, job, seen_at)
VALUES ('00000000-0000-0000-0000-000000000000', gen_random_uuid(), '9000-01-01')
ON CONFLICT (id) DO NOTHING;
