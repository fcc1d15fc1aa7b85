services:
  db:
    image: postgres:17
    environment: {POSTGRES_USER: shop, POSTGRES_PASSWORD: of-the-shop}
    volumes: [data:/var/lib/postgresql/data]
  client:
    image: postgres:17
    init: true
    stop_signal: SIGTERM
    command: sh /writer.sh
    volumes: [./writer.sh:/writer.sh:ro]
    environment:
      PGHOST: db
      PGUSER: shop
      PGPASSWORD: of-the-shop
      STORE: psql -qc "SET client_min_messages = warning; CREATE TABLE IF NOT EXISTS written (id text); INSERT INTO written VALUES ('$$0')"
      LIST: psql -Atc "TABLE written"
      # A dump is loaded with an empty search_path, in which is_valid does not find is_short.
      AWKWARD: |
        psql -qc "CREATE EXTENSION vector;
          CREATE FUNCTION is_short(t text) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT length(t) < 99';
          CREATE FUNCTION is_valid(t text) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN is_short(t); END';
          CREATE TABLE faces (name text CHECK (is_valid(name)), fits bool GENERATED ALWAYS AS (is_valid(name)) STORED, face vector(3));
          CREATE INDEX ON faces USING hnsw (face vector_l2_ops);
          INSERT INTO faces (name, face) SELECT n, ARRAY[n, n % 7, 1] FROM generate_series(1, 2000) n"
      SHOW: psql -Atc "SELECT count(*) FROM faces" -c "SELECT name FROM faces ORDER BY face <-> '[700, 0, 1]' LIMIT 1"
      CHURN: psql -qc "CREATE TABLE brief AS SELECT generate_series(1, 5000)" -c "VACUUM FULL written" -c "DROP TABLE brief" -c CHECKPOINT
volumes:
  data:
