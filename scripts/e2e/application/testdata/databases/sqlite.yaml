services:
  client:
    image: sqlite:3
    init: true
    # One connection stays open, so that the newest writes are only in the write-ahead log.
    command: sh -c 'sqlite3 /data/keys.db "PRAGMA journal_mode = WAL" "CREATE TABLE IF NOT EXISTS written (id)" ".shell touch /tmp/open; sleep 9999" &
      until test -e /tmp/open; do sleep 1; done; exec sh /writer.sh'
    environment:
      STORE: sqlite3 /data/keys.db ".timeout 5000" "INSERT INTO written VALUES ('$$0')" && test -s /data/keys.db-wal
      LIST: sqlite3 /data/keys.db ".timeout 5000" "SELECT id FROM written WHERE (SELECT * FROM pragma_integrity_check) = 'ok'"
      AWKWARD: |
        sqlite3 /data/keys.db ".timeout 5000" "CREATE VIRTUAL TABLE notes USING fts5(text)" "INSERT INTO notes VALUES ('a needle')" \
          "CREATE TABLE blobs AS SELECT randomblob(4000) AS b FROM generate_series(1, 1000)"
      SHOW: sqlite3 /data/keys.db ".timeout 5000" "SELECT * FROM notes('needle')" "SELECT count(*) FROM blobs"
      CHURN: sqlite3 /data/keys.db ".timeout 5000" "UPDATE blobs SET b = randomblob(4000) WHERE random() % 50 = 0"
    volumes: [data:/data, ./writer.sh:/writer.sh:ro]
volumes:
  data:
