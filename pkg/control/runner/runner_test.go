package runner_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

const (
	ttl                         = 9 * time.Second
	leader keyspace.Key[string] = "/leader"
	values keyspace.Map[string] = "/values/"
	needed                      = "/needed"
)

type cluster struct {
	t     *testing.T
	store *kvtest.Store

	mu  sync.Mutex
	log []string
}

type replica struct {
	*kvtest.Conn
	stop func()
}

func inCluster(t *testing.T, test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) { test(t, &cluster{t: t, store: kvtest.New()}) })
}

func (c *cluster) start(name, needs string, controllers ...runner.Controller) replica {
	conn := storetest.Connect(c.store, name, layout.Operator)
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		r := runner.Runner{Store: conn.Client, Node: name, TTL: ttl, Log: storetest.Quiet()}
		r.Run(ctx, runner.Election{Leader: leader, Needs: needs, Controllers: controllers})
	})
	stop := func() { cancel(); running.Wait() }
	c.t.Cleanup(func() { stop(); conn.Close() })
	synctest.Wait()
	return replica{conn, stop}
}

func (c *cluster) note(line string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.log = append(c.log, line)
}

// after lets some time pass, and checks what was noted since its last call.
func (c *cluster) after(d time.Duration, want ...string) {
	c.t.Helper()
	synctest.Sleep(d)
	c.mu.Lock()
	defer c.mu.Unlock()
	require.ElementsMatch(c.t, want, c.log)
	c.log = nil
}

func (c *cluster) value(name string) string {
	return string(c.store.Get(string(values.At(name))).GetValue())
}

func (c *cluster) expireLeader() { c.store.Expire(clientv3.LeaseID(c.store.Get(string(leader)).Lease)) }

// deciding returns a controller whose copy has the values.
func deciding(decide func(map[string]string, runner.Moment) runner.Steps) runner.Controller {
	return runner.Controller{Begin: func() (*keyspace.Copy, runner.Decide) {
		var seen map[string]string
		return keyspace.NewCopy(values.Into(&seen)), func(m runner.Moment) runner.Steps { return decide(seen, m) }
	}}
}

func job(name string, run func(context.Context, *clientv3.Client) error) []runner.Job {
	return []runner.Job{{Name: name, Run: func(ctx context.Context, store *clientv3.Client) (runner.Outcome, error) { return nil, run(ctx, store) }}}
}

// working returns a controller with one job, which lasts as long as the controller.
func (c *cluster) working(name string) runner.Controller {
	return deciding(func(map[string]string, runner.Moment) runner.Steps {
		return runner.Steps{Jobs: job("work", func(ctx context.Context, _ *clientv3.Client) error {
			c.note(name + " begins")
			<-ctx.Done()
			c.note(name + " ends")
			return nil
		})}
	})
}

func put(name, value string) runner.Txn {
	return runner.Txn{Then: []keyspace.Write{values.At(name).Put(value)}}
}

func TestOneReplicaLeadsAndAnotherTakesOverAtOnceAfterAStop(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		a, b := c.start("a", "", c.working("a")), c.start("b", "", c.working("b"))
		requests, standby := a.Traffic().Requests, b.Traffic()
		c.store.Put(string(values.At("x")), "starts no second job", 0)
		c.after(time.Hour, "a begins")
		require.Equal(t, requests, a.Traffic().Requests)
		require.Equal(t, standby, b.Traffic(), "it only holds a watch")
		a.stop()
		synctest.Wait()
		require.Equal(t, []string{"a ends", "b begins"}, c.log)
	})
}

func TestAnotherReplicaTakesOverAfterTheTTL(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		a := c.start("a", "", c.working("a"))
		c.start("b", "", c.working("b"))
		a.Cut()
		c.after(ttl-time.Millisecond, "a begins", "a ends")
		c.after(time.Millisecond, "b begins")
		a.Heal()
		c.after(time.Hour)
	})
}

func TestAReplicaThatHasRestartedDoesNotWaitForItsOwnLease(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.store.Put(string(leader), "a", 99)
		c.start("a", "", c.working("a"))
		c.after(0, "a begins")
	})
}

func TestNobodyLeadsWithoutAQuorum(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.start("a", "", c.working("a"))
		c.store.SetQuorum(false)
		c.after(time.Hour, "a begins", "a ends")
		c.store.SetQuorum(true)
		c.after(ttl, "a begins")
	})
}

func TestNobodyLeadsWithoutTheKeyThatIsNeeded(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		a := c.start("a", needed, c.working("a"))
		traffic := a.Traffic()
		c.after(time.Hour)
		require.Equal(t, traffic, a.Traffic())
		c.store.Put(needed, "1", 0)
		c.after(0, "a begins")
		c.store.Put(needed, "2", 0)
		c.after(0)
		c.store.Delete(needed)
		c.after(0, "a ends")
		require.Nil(t, c.store.Get(string(leader)))
	})
}

func TestTheLateStepOfADeposedLeaderWritesNothing(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		a := c.start("a", "", deciding(func(seen map[string]string, _ runner.Moment) runner.Steps {
			if seen["go"] == "" || seen["x"] != "" {
				return runner.Steps{}
			}
			c.note("a writes")
			return runner.Steps{Writes: []runner.Txn{put("x", "late")}, Stored: func() { c.note("stored") }}
		}))
		c.start("b", "", c.working("b"))
		a.Delay(time.Second)
		c.store.Put(string(values.At("go")), "now", 0)
		c.after(0, "a writes")
		a.Freeze()
		c.expireLeader()
		c.after(time.Second, "b begins")
		synctest.Sleep(time.Minute)
		require.Empty(t, c.value("x"))
		require.NotContains(t, c.log, "stored")
	})
}

func TestTheJobOfADeposedLeaderWritesNothing(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.store.Put(string(values.At("x")), "kept", 0)
		var failures []error
		a := c.start("a", "", deciding(func(map[string]string, runner.Moment) runner.Steps {
			return runner.Steps{Jobs: job("write", func(ctx context.Context, store *clientv3.Client) error {
				time.Sleep(time.Second)
				write := values.At("x").Put("late")
				for _, op := range []clientv3.Op{write, values.At("x").Delete(), clientv3.OpTxn(nil, []clientv3.Op{write}, nil)} {
					_, err := store.Do(ctx, op)
					failures = append(failures, err)
				}
				<-ctx.Done()
				return nil
			})}
		}))
		a.Freeze()
		c.store.Put(string(leader), "a", 99) // as a later process on the same node does
		synctest.Sleep(time.Second)
		require.Equal(t, slices.Repeat([]error{keyspace.ErrFenced}, 3), failures)
		require.Equal(t, "kept", c.value("x"))
	})
}

func TestALostRaceDropsTheRestOfTheSteps(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		a := c.start("a", "", deciding(func(seen map[string]string, _ runner.Moment) runner.Steps {
			if seen["go"] == "" || seen["x"] != "" {
				c.note("x is " + seen["x"])
				return runner.Steps{}
			}
			return runner.Steps{
				Writes: []runner.Txn{put("first", "1"), put("x", "ours"), put("last", "1")},
				Stored: func() { c.note("stored") },
				Jobs:   job("next", func(context.Context, *clientv3.Client) error { c.note("job"); return nil }),
			}
		}))
		a.Delay(time.Second)
		c.store.Put(string(values.At("go")), "now", 0)
		c.after(0, "x is ")
		c.store.Put(string(values.At("x")), "theirs", 0)
		c.after(time.Minute, "x is theirs")
		require.Equal(t, []string{"1", "theirs", ""}, []string{c.value("first"), c.value("x"), c.value("last")})
	})
}

func TestAControllerSeesItsOwnWritesWithoutTheWatch(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.store.Put("/unwatched", "theirs", 0)
		due := time.Now().Add(time.Minute)
		a := c.start("a", "", deciding(func(seen map[string]string, m runner.Moment) (steps runner.Steps) {
			switch {
			case m.Now.Before(due):
				steps.WakeIn(due.Sub(m.Now))
				steps.WakeIn(time.Hour)
			case len(seen["x"]) < 3:
				blind := runner.Txn{Then: []keyspace.Write{keyspace.Key[string]("/unwatched").Put("ours")}, IsBlind: true}
				steps.Writes = []runner.Txn{blind, put("x", seen["x"]+"+")}
			}
			return steps
		}))
		a.Freeze()
		synctest.Sleep(time.Minute)
		require.Equal(t, "+++", c.value("x"))
	})
}

func TestAFailureStopsOnlyItsOwnController(t *testing.T) {
	for name, failing := range map[string]runner.Steps{
		"of a job":   {Jobs: job("fail", func(context.Context, *clientv3.Client) error { return errors.New("broken") })},
		"of a write": runner.Write(runner.Txn{Then: []keyspace.Write{values.At("x").PutUnder(99, "under no lease")}}),
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				broken := runner.Controller{Begin: func() (*keyspace.Copy, runner.Decide) {
					c.note("anew")
					return keyspace.NewCopy(), func(runner.Moment) runner.Steps { return failing }
				}}
				c.start("a", "", broken, c.working("other"))
				c.after(3*time.Second, "other begins", "anew", "anew", "anew")
			})
		})
	}
}

func TestAStoppedJobEndsWithoutFailingAndItsOutcomeCounts(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		hasEnded := false
		long := runner.Job{Name: "long", Run: func(ctx context.Context, _ *clientv3.Client) (runner.Outcome, error) {
			<-ctx.Done()
			c.note(context.Cause(ctx).Error())
			time.Sleep(time.Second)
			return func() { hasEnded = true }, ctx.Err()
		}}
		c.start("a", "", deciding(func(seen map[string]string, m runner.Moment) runner.Steps {
			switch {
			case hasEnded && !m.Running["long"]:
				c.note("ended")
				return runner.Steps{}
			case seen["stop"] != "":
				return runner.Steps{Stop: []string{"long", "unknown"}}
			}
			return runner.Steps{Jobs: []runner.Job{long}}
		}))
		c.store.Put(string(values.At("stop")), "now", 0)
		c.after(0, runner.ErrStopped.Error())
		c.after(time.Second, "ended")
		c.after(time.Minute)
	})
}
