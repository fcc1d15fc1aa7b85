package alerts

import (
	"bufio"
	"cmp"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/noded/dashboard"
)

func TestOffer(t *testing.T) {
	type settings = dashboard.NotificationSettings
	const chat, topic, broken = "https://chat.test/Hook", "https://ntfy.test/Topic", "https://chat.test/broken"
	for name, c := range map[string]struct {
		before, after settings
		typed, said   string
		yes           bool
		questions     int
	}{
		"later":            {typed: "\n", questions: 1, said: later},
		"end of the input": {questions: 1, said: later},
		"declined":         {typed: "never\n", questions: 1, after: settings{Declined: true}, said: "declined"},
		"both":             {typed: chat + "\n" + topic + "\n", questions: 2, after: settings{Webhook: chat, Heartbeat: topic}, said: "n1 has sent a test"},
		"ntfy":             {typed: topic + "\n\n", questions: 2, after: settings{Webhook: topic, Template: "{{message}}"}},
		"a second try":     {typed: broken + "\n" + chat + "\nno\n", questions: 3, after: settings{Webhook: chat}, said: "404"},
		"given up":         {typed: broken + "\n", questions: 2, said: later},
		"--yes":            {typed: chat + "\n", yes: true, said: later},
		"set up before":    {typed: "never\n", before: settings{Webhook: chat}, after: settings{Webhook: chat}},
		"declined before":  {typed: chat + "\n", before: settings{Declined: true}, after: settings{Declined: true}},
	} {
		var screen strings.Builder
		s := c.before
		terminal := Terminal{In: bufio.NewReader(strings.NewReader(c.typed)), Err: &screen, AsksNothing: c.yes}
		terminal.offer(func(change dashboard.NotificationChange) (settings, string, error) {
			if change.Webhook != nil && *change.Webhook == broken {
				return s, "", errors.New("it responds with 404")
			}
			s.Webhook, s.Heartbeat = *cmp.Or(change.Webhook, &s.Webhook), *cmp.Or(change.Heartbeat, &s.Heartbeat)
			s.Template, s.Declined = *cmp.Or(change.Template, &s.Template), s.Declined || change.Decline
			return s, "n1", nil
		})
		require.Equal(t, c.after, s, name)
		require.Equal(t, c.questions, strings.Count(screen.String(), "(Enter for"), name)
		require.Contains(t, screen.String(), c.said, name)
	}
}
