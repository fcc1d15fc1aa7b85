package project

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOrdinaryValuesAreNotHidden(t *testing.T) {
	variables := map[string]string{
		"RAILS_ENV": "production", "TZ": "Europe/Berlin", "LANG": "de_DE.UTF-8", "SMTP_PORT": "2525", "VERBOSITY": "warning",
		"DB_PASSWORD": "staging", "STAGE": "staging", "OTHER": "canary", "DB_PORT": "tcp://u:p@db", "KEY_ENV": "hunter2",
	}
	s := Service{Hidden: slices.Compact(slices.Sorted(maps.Values(variables)))}.with("environment", encode(variables))
	require.Equal(t, []string{"canary", "hunter2", "staging", "tcp://u:p@db"}, HiddenOf("shop", s))
}
