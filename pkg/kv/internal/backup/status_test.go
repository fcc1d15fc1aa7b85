package backup

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
)

func TestOnlyTheStartAndTheEndOfAFailureAreLogged(t *testing.T) {
	log, logged := test.NewNullLogger()
	s, failure := &Shipper{config: Config{Log: logrus.NewEntry(log)}}, errors.New("the target is away")
	stopped, stop := context.WithCancel(t.Context())
	stop()
	s.report(stopped, logTask, failure)
	for _, err := range []error{nil, failure, failure, nil, nil} {
		s.report(t.Context(), logTask, err)
	}
	var messages []string
	for _, entry := range logged.AllEntries() {
		messages = append(messages, entry.Message)
	}
	if got := strings.Join(messages, "; "); got != "the backup is failing; the backup works again" || s.health.failures != 2 {
		t.Errorf("%d failures: %s", s.health.failures, got)
	}
}
