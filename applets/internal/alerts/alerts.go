// Package alerts offers the person at a terminal what `nodectl notify` sets. `nodectl install` and the first
// `appctl backups` call it.
package alerts

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/noded/dashboard"
)

const later = "alerts: none yet, so nobody is told when something fails; run 'nodectl notify --webhook URL', or 'nodectl notify --decline'"

// A Terminal is where the person is.
type Terminal struct {
	In          *bufio.Reader
	Err         io.Writer
	AsksNothing bool // as with --yes
}

// A configure function is dashboard.ConfigureNotifications for one cluster.
type configure func(dashboard.NotificationChange) (_ dashboard.NotificationSettings, tester string, err error)

// Offer does nothing if the owner has set up alerts or declined them. It never fails, because the command has done its
// work, and the cluster's warning stays. The store has the role operator.
func Offer(ctx context.Context, store *clientv3.Client, t Terminal) {
	t.offer(func(change dashboard.NotificationChange) (dashboard.NotificationSettings, string, error) {
		call, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		return dashboard.ConfigureNotifications(call, store, change)
	})
}

func (t Terminal) offer(set configure) {
	settings, _, err := set(dashboard.NotificationChange{})
	switch {
	case err != nil:
		t.say("warning: cannot offer alerts: " + err.Error())
		return
	case !settings.IsUndecided():
		return
	case t.AsksNothing:
		t.say(later)
		return
	}
	t.say("The cluster can tell your phone or chat when a backup, a site or an update fails.")
	answer := t.askUntilItWorks(set, "URL of an ntfy topic, or of a Slack or Discord webhook (Enter for later, 'never' to decline):", webhookChange)
	switch {
	case answer == "never":
		t.say("alerts: declined; 'nodectl notify --webhook URL' still sets them up")
	case isSkipped(answer):
		t.say(later)
	default:
		t.say("A server that is off cannot send anything. A monitor such as Healthchecks notices when its requests stop.")
		t.askUntilItWorks(set, "URL of a check with a period of 1 minute and a grace time of 20 (Enter for none):", heartbeatChange)
	}
}

// askUntilItWorks returns the last answer. The end of the input counts as Enter.
func (t Terminal) askUntilItWorks(set configure, question string, changeFor func(answer string) dashboard.NotificationChange) string {
	for {
		_, _ = fmt.Fprint(t.Err, question+" ") // there is nowhere else to ask
		line, _ := t.In.ReadString('\n')
		answer := strings.TrimSpace(line)
		if isSkipped(answer) {
			return answer
		}
		_, tester, err := set(changeFor(answer))
		if err != nil {
			t.say(err.Error())
			continue
		}
		if tester != "" {
			t.say(tester + " has sent a test, and it was accepted")
		}
		return answer
	}
}

func isSkipped(answer string) bool {
	return slices.Contains([]string{"", "n", "no"}, strings.ToLower(answer))
}

// webhookChange gives ntfy plain text, because it would show the default template as JSON.
func webhookChange(answer string) dashboard.NotificationChange {
	if answer == "never" {
		return dashboard.NotificationChange{Decline: true}
	}
	change := dashboard.NotificationChange{Webhook: &answer}
	if u, err := url.Parse(answer); err == nil && strings.Contains(u.Hostname(), "ntfy") && !u.Query().Has("tpl") {
		change.Template = new("{{message}}")
	}
	return change
}

func heartbeatChange(answer string) dashboard.NotificationChange {
	return dashboard.NotificationChange{Heartbeat: &answer}
}

func (t Terminal) say(line string) {
	_, _ = fmt.Fprintln(t.Err, ctl.OneLine(line)) // there is nowhere else to say it
}
