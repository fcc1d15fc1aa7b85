package appstatus

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
)

func TestTheStatusHasAJobsLastResultAndNextRun(t *testing.T) {
	var f facts
	f.Now = time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)
	row := func(state string, r catalog.ServiceReport) []string {
		r.Service, r.Kind, r.Schedule = "report", "job", "30 2 * * *"
		f.reports = []catalog.ServiceReport{r, {Service: "db", Kind: "backup", Schedule: "daily"}}
		a := Application{Services: []Service{f.describeService(judge.Service{Name: "db"}), f.describeService(judge.Service{Name: "report", State: state})}}
		require.Len(t, a.Tables()[1], 2)
		return a.Tables()[1][1]
	}
	const next = "2027-01-05 02:30 UTC"
	require.Equal(t, []string{"report", "30 2 * * *", next, "none yet"}, row(judge.Scheduled, catalog.ServiceReport{}))
	require.Equal(t, []string{next, "succeeded at 2027-01-04 12:00 UTC"}, row(judge.Scheduled, catalog.ServiceReport{Succeeded: f.Now})[2:])
	require.Equal(t, []string{"none", "failed"}, row(judge.Stopped, catalog.ServiceReport{Failure: "exit code 1"})[2:])
}
