#!/bin/sh
# As the official image of Gitea does, this applies the variables GITEA__SECTION__KEY at each start, and runs Gitea as the user git.
set -e
config=/data/gitea/conf/app.ini
mkdir -p /data/git "${config%/*}"
[ -e $config ] || printf '[cron]\nENABLED=false\n' >$config # some jobs need the internet
env | sed -nE 's/^GITEA__([a-z]+)__(.*)/[\1]\n\2/p' >>$config
[ "$(stat -c %U /data/gitea)" = git ] || chown -R git /data/git /data/gitea
exec start-stop-daemon -S -n gitea-image -c git -a /usr/local/bin/gitea -- web
