package autoupdate

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func nightly() project.Service {
	return project.Service{Name: "db", Images: []project.Image{{Name: "db:1"}}, AutoUpdate: "0 3 * * *"}
}

func TestAnUpdateOnDataBeginsOnlyInItsWindowAndAfterADay(t *testing.T) {
	three, found := time.Date(2027, 1, 4, 3, 0, 0, 0, time.UTC), project.Lookup{Content: "new"}
	ripe := catalog.TagCheck{Candidate: "new", Age: 24 * time.Hour}
	for after, want := range map[time.Duration]bool{-time.Minute: false, 0: true, 59 * time.Minute: true, 61 * time.Minute: false, 24 * time.Hour: true} {
		require.Equal(t, want, mayBegin(nightly(), ripe, found, defaultDelay, three.Add(after)), after)
	}
	require.False(t, mayBegin(nightly(), catalog.TagCheck{Candidate: "new", Age: 23 * time.Hour}, found, defaultDelay, three))
	require.False(t, mayBegin(nightly(), ripe, project.Lookup{Content: "newer"}, defaultDelay, three))
	unreadable := nightly()
	unreadable.AutoUpdate = "soon"
	require.False(t, mayBegin(unreadable, ripe, found, defaultDelay, three))
}

func TestOnlyTheSameNewImageGainsAge(t *testing.T) {
	for contents, want := range map[[2]string]time.Duration{{"a", "a"}: 2 * time.Hour, {"a", "b"}: 0, {"", ""}: 0} {
		began := time.Date(2027, 1, 4, 0, 0, 0, 0, time.UTC)
		last, _ := look{}.next(project.Lookup{Content: contents[0]}, began)
		last, _ = last.next(project.Lookup{Failure: "down"}, began.Add(time.Hour))
		_, gained := last.next(project.Lookup{Content: contents[1]}, began.Add(2*time.Hour))
		require.Equal(t, want, gained, contents)
	}
}

// The tag moves, the registry fails, and the coordinator restarts.
func TestTheAgeOfAnImageIsNeverTooHigh(t *testing.T) {
	ripened := 0
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		var last look
		var check catalog.TagCheck
		content, since, now := "", time.Time{}, time.Date(2027, 1, 4, 0, 0, 0, 0, time.UTC)
		for range 200 {
			now = now.Add(watchInterval)
			found := project.Lookup{Content: content}
			switch random.IntN(40) {
			case 0:
				content, since = now.String(), now
				found.Content = content
			case 1:
				last = look{}
			case 2, 3:
				found = project.Lookup{Failure: "down"}
			}
			var gained time.Duration
			last, gained = last.next(found, now)
			check = aged(check, found, gained, defaultDelay)
			require.LessOrEqual(t, check.Age, now.Sub(since), seed)
			if content != "" && now.Sub(since) > 2*defaultDelay {
				require.Equal(t, defaultDelay, check.Age, seed)
				ripened++
			}
		}
	}
	require.Positive(t, ripened)
}

func TestACheckFromTheFutureHoldsNothingUp(t *testing.T) {
	now, services := time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC), []project.Service{nightly()}
	require.Empty(t, dueServices(services, map[string]catalog.TagCheck{"db": {At: now}}, now))
	require.Len(t, dueServices(services, map[string]catalog.TagCheck{"db": {At: now.AddDate(10, 0, 0)}}, now), 1)
}

func TestTheServicesWithDataSetTheWindowOfTheirTag(t *testing.T) {
	site, withData := project.Service{Name: "web"}, project.Service{Name: "files", Data: []string{"the volume files"}}
	require.True(t, setsWindow(site, []project.Service{site}))
	require.False(t, setsWindow(site, []project.Service{site, withData}))
	require.True(t, setsWindow(withData, []project.Service{site, withData}))
}

func TestTheOwnerChoosesTheDelay(t *testing.T) {
	three, found := time.Date(2027, 1, 4, 3, 0, 0, 0, time.UTC), project.Lookup{Content: "new"}
	for _, delay := range []time.Duration{time.Minute, 72 * time.Hour} {
		s := nightly()
		s.AutoUpdateDelay = &delay
		followers := []project.Service{nightly(), s}
		require.Equal(t, delay, delayOf(followers))
		require.True(t, isDelayed("shop", followers, s.Tag()), "although it has no data")
		almost := aged(catalog.TagCheck{Candidate: "new"}, found, delay-time.Second, delay)
		require.False(t, mayBegin(s, almost, found, delay, three))
		require.True(t, mayBegin(s, aged(almost, found, time.Second, delay), found, delay, three))
	}
	require.Equal(t, defaultDelay, delayOf([]project.Service{nightly()}))
	require.False(t, isDelayed("shop", []project.Service{nightly()}, nightly().Tag()))
}
