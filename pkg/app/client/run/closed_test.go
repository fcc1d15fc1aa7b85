package run

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/entrance"
)

func TestAWaitIsReportedLateAndOnlyWhenItChanges(t *testing.T) {
	report := waitReport{name: "shop"}
	news := func(seconds time.Duration, lines ...string) []string {
		return report.news(entrance.Wait{Reason: "service web is starting", Elapsed: seconds * time.Second, Lines: lines})
	}
	require.Empty(t, report.news(entrance.Wait{}))
	require.Empty(t, news(5, "web | table a"))
	require.Equal(t, []string{
		"shop: still closed after 10s, because service web is starting; 'appctl open -p shop' opens it now, and 'appctl rollback -p shop' goes back",
		"  web | table a",
	}, news(10, "web | table a", "web | table a"))
	require.Empty(t, news(15, "web | table b"))
	require.Empty(t, news(100, "web | table a"))
	require.Equal(t, []string{"shop: still closed after 2m, because service web is starting", "  web | table b"}, news(120, "web | table a", "web | table b"))
}
