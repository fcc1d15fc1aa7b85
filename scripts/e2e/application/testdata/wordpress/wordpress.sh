#!/bin/sh
# As the official image does, this copies WordPress into the volume and serves it with Apache.
# It copies it again for another version, so that a visitor can tell which image runs.
set -e
mkdir -p /var/www/html
cd /var/www/html
if ! cmp -s /usr/share/wordpress/wp-includes/version.php wp-includes/version.php; then
	tar -c -C /usr/share/wordpress . | tar -x
	chown www-data wp-content
fi
rm -f wp-config.php # Debian's reads /etc
cat >wp-config.php <<'END'
<?php
foreach (['HOST', 'USER', 'PASSWORD', 'NAME'] as $key) define("DB_$key", getenv("WORDPRESS_DB_$key"));
if (($_SERVER['HTTP_X_FORWARDED_PROTO'] ?? '') == 'https') $_SERVER['HTTPS'] = 'on';
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('DISABLE_WP_CRON', true);
$table_prefix = 'wp_';
defined('ABSPATH') || define('ABSPATH', __DIR__ . '/');
require_once ABSPATH . 'wp-settings.php';
END

# Debian's maintainer scripts would have enabled the modules.
for module in mysqlnd mysqli ctype dom xml simplexml fileinfo; do
	[ "$module" = "$MISSING_MODULE" ] || echo "extension=$module"
done >/tmp/php.ini
echo display_errors=Off >>/tmp/php.ini # as in production; a fatal error would otherwise be a page with the status 200
cat >/tmp/apache.conf <<'END'
LoadModule mpm_prefork_module /usr/lib/apache2/modules/mod_mpm_prefork.so
LoadModule authz_core_module /usr/lib/apache2/modules/mod_authz_core.so
LoadModule dir_module /usr/lib/apache2/modules/mod_dir.so
LoadModule php_module /usr/lib/apache2/modules/libphp8.2.so
PHPIniDir /tmp
ServerName wordpress
Listen 80
User www-data
Group www-data
PidFile /tmp/apache.pid
DefaultRuntimeDir /tmp
ErrorLog /dev/stderr
DocumentRoot /var/www/html
DirectoryIndex index.php
<FilesMatch "\.php$">
	SetHandler application/x-httpd-php
</FilesMatch>
END
rm -f /tmp/apache.pid
exec apache2 -f /tmp/apache.conf -DFOREGROUND
