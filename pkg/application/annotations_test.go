//go:build full

package application_test

import "testing"

func TestPreStopRunsAtEveryStop(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=shop").first
	revision := func(word, last string) string {
		return n.deploy("shop", `
services:
  db:
    <<: *app
    volumes: [data:/data]
    stop_signal: SIGUSR1
    stop_grace_period: 5s
    command: [sh, -c, 'trap exit USR1; sleep 9999 & wait']
    pre_stop:
      - {command: [sh, -c, 'echo $$WORD >>log'], working_dir: /data, environment: {WORD: `+word+`}}
      - {command: `+last+`}
volumes: {data: }`)
	}
	n.says(revision("hangs", "sleep 9999"))
	n.says(revision("fails", "cat /absent"))
	n.says(revision("exits", "sh -c 'kill -USR1 1; sleep 9999'"))
	n.says("nodectl restart shop/db")
	n.says("echo [$(box exec shop-db-1 cat /data/log)]", "[hangs fails exits]")
}
