//go:build full

package cron

import (
	"os/exec"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSystemdAgrees(t *testing.T) {
	for text := range examples() {
		s, err := Parse(text)
		require.NoError(t, err)
		cmd := exec.Command("systemd-analyze", append([]string{"calendar", "--iterations=20", "--base-time=" + start().Format(time.DateTime)}, s.Calendar()...)...)
		cmd.Env = []string{"TZ=UTC"}
		output, err := cmd.CombinedOutput()
		require.NoError(t, err, string(output))
		theirs := regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:\d\d:00`).FindAllString(string(output), -1)
		var ours []string
		for next := s.Next(start()); len(ours) < 20; next = s.Next(next) {
			ours = append(ours, next.Format(time.DateTime))
		}
		require.Equal(t, ours, slices.Compact(slices.Sorted(slices.Values(theirs)))[:len(ours)], text)
	}
}
