services:
  db:
    image: mariadb:10
    environment: {MARIADB_RANDOM_ROOT_PASSWORD: "yes", MYSQL_DATABASE: shop, MYSQL_USER: clerk, MYSQL_PASSWORD: of-the-clerk}
    volumes: [data:/var/lib/mysql]
  client:
    image: mariadb:10
    init: true
    command: sh /writer.sh
    volumes: [./writer.sh:/writer.sh:ro]
    environment:
      MYSQL_PWD: of-the-clerk
      STORE: mariadb -h db -u clerk shop -e "CREATE TABLE IF NOT EXISTS written (id TEXT); INSERT INTO written VALUES ('$$0')"
      LIST: mariadb -h db -u clerk shop -Ne "SELECT id FROM written"
      # A dump rounds the FLOAT. The table that comes and goes may be in any count of the tables.
      AWKWARD: |
        mariadb -h db -u clerk shop -e "CREATE TABLE search (n int, f float, t text, FULLTEXT (t)) ENGINE MyISAM; INSERT INTO search VALUES (0, 1.2345678, 'a needle');
          CREATE TABLE wide (a int, b int AS (a + 1) STORED); INSERT INTO wide (a) VALUES (1)"
      SHOW: mariadb -h db -u clerk shop -Ne "CHECK TABLE search; SELECT f + 0e0 FROM search WHERE MATCH (t) AGAINST ('needle' IN BOOLEAN MODE); SELECT * FROM wide" | grep -v warning
      CHURN: mariadb -h db -u clerk shop -e "INSERT INTO search VALUES (1, 0, 'more hay'); CREATE TABLE brief (n int); DROP TABLE brief"
volumes:
  data:
