# Downloads what the tests with the tag full make their images of. They cannot, because the lab has no way out.
set -eu
cd "$(dirname "$0")"
../../../kv/peers/minio
../../../box/peers/docker
for package in restic=0.18.1 restic=0.20.0 caddy=2.11.2 gitea=1.25.4 gitea=1.25.5 postgresql=17.10+pgvector postgresql=18.6+pgvector \
	postgresql=14 postgresql=17+icu=75 postgresql=17+icu=78 \
	mysql-server=9.6.0 mysql-client=9.6.0 mongodb=8.0.23 mongo-tools=100.13.0 sqlite=3.53.4 \
	redis-server=7.4.7 redis-server=8.8.0 valkey-server=9.1.0 nginx=1.31.1 traefik=3.7.1 docker-cli=29.5.2 docker-compose=5.5.1 openssh=10.5p1; do
	sh conda.sh $package
done
for age in old new; do
	sh debian.sh $age wordpress wordpress-theme-twentytwentythree php-xml
	sh debian.sh $age mariadb-server bash coreutils sed
done
