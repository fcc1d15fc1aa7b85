//go:build !client

package kvctl

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	ucli "github.com/urfave/cli/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/base/tty"
	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

const (
	longTTL = time.Hour // the tests date their renewals back, and never wait for it
	// stubborn makes a script ignore the signals that usually end a program.
	stubborn = "trap '' HUP INT QUIT FPE USR1 USR2 ALRM TERM; "
)

// startHolder runs a script that ends in cat, and returns when that runs. Closing input ends it.
func startHolder(t *testing.T, script string, ownGroup bool) (cmd *exec.Cmd, input, output *os.File) {
	stdin, input, err := os.Pipe()
	require.NoError(t, err)
	output, stdout, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() { _ = errors.Join(input.Close(), output.Close()) }) // the test may have closed one
	cmd = exec.Command("sh", "-c", script)
	cmd.Stdin, cmd.Stdout, cmd.SysProcAttr = stdin, stdout, &syscall.SysProcAttr{Setpgid: ownGroup}
	require.NoError(t, cmd.Start())
	require.NoError(t, errors.Join(stdin.Close(), stdout.Close()))
	_, err = input.WriteString("\n")
	require.NoError(t, err)
	_, err = output.Read(make([]byte, 1))
	require.NoError(t, err)
	return cmd, input, output
}

func TestAHolderWithoutRenewalsIsStopped(t *testing.T) {
	for _, c := range []struct {
		script string
		age    time.Duration // of the last renewal
		signal syscall.Signal
	}{
		{"exec cat", longTTL * 2 / 3, syscall.SIGTERM},
		{stubborn + "exec cat", longTTL * 9 / 10, syscall.SIGKILL},
	} {
		for _, ownGroup := range []bool{true, false} {
			cmd, _, _ := startHolder(t, c.script, ownGroup)
			require.ErrorIs(t, supervise(t.Context(), cmd, longTTL, time.Now().Add(-c.age), nil), errLockLost)
			require.Equal(t, c.signal, cmd.ProcessState.Sys().(syscall.WaitStatus).Signal())
		}
	}
}

func TestAHolderWhoseKeyIsGoneIsKilled(t *testing.T) {
	cmd, _, _ := startHolder(t, stubborn+"exec cat", true)
	renewals := make(chan time.Time, 1)
	renewals <- time.Time{}
	require.ErrorIs(t, supervise(t.Context(), cmd, longTTL, time.Now(), renewals), errLockLost)
}

func TestAHolderWithRenewalsRunsToItsEnd(t *testing.T) {
	cmd, input, _ := startHolder(t, "exec cat", true)
	renewals, ended := make(chan time.Time), make(chan error)
	go func() { ended <- supervise(t.Context(), cmd, longTTL, time.Now(), renewals) }()
	for range 3 {
		select {
		case renewals <- time.Now().Add(-longTTL / 2):
		case err := <-ended:
			t.Fatalf("the program was stopped: %v", err)
		}
	}
	require.NoError(t, input.Close())
	require.NoError(t, <-ended)
}

func TestAnInterruptedHolderLeavesNoProcessBehind(t *testing.T) {
	cmd, _, output := startHolder(t, "exec 3<&0; ("+stubborn+"exec cat <&3) & wait", true)
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	var exit *exitcode.Error
	require.ErrorAs(t, supervise(ctx, cmd, longTTL, time.Now(), nil), &exit)
	require.EqualValues(t, 128+syscall.SIGTERM, exit.Code)
	require.NoError(t, output.SetReadDeadline(time.Now().Add(time.Minute)))
	_, err := io.ReadAll(output)
	require.NoError(t, err, "cat still has the pipe")
}

// A lockStore grants every lock at once, and then responds as its fields say.
type lockStore struct {
	pb.KVClient
	clientv3.Lease
	latency           time.Duration // of a renewal
	renewErr, readErr error
	keys              int64
	unlocked          bool
}

func (s *lockStore) client(ctx context.Context) *clientv3.Client {
	client := clientv3.NewCtxClient(ctx)
	client.KV, client.Lease = clientv3.NewKVFromKVClient(s, nil), s
	return client
}

func (*lockStore) Grant(context.Context, int64) (*clientv3.LeaseGrantResponse, error) {
	return &clientv3.LeaseGrantResponse{ID: 1}, nil
}

func (*lockStore) KeepAlive(context.Context, clientv3.LeaseID) (<-chan *clientv3.LeaseKeepAliveResponse, error) {
	responses := make(chan *clientv3.LeaseKeepAliveResponse)
	close(responses)
	return responses, nil
}

func (s *lockStore) KeepAliveOnce(context.Context, clientv3.LeaseID) (*clientv3.LeaseKeepAliveResponse, error) {
	<-time.After(s.latency)
	return nil, s.renewErr
}

func (*lockStore) Txn(context.Context, *pb.TxnRequest, ...grpc.CallOption) (*pb.TxnResponse, error) {
	noOwner := &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: &pb.RangeResponse{}}}
	return &pb.TxnResponse{Header: &pb.ResponseHeader{Revision: 1}, Succeeded: true, Responses: []*pb.ResponseOp{{}, noOwner}}, nil
}

func (s *lockStore) Range(context.Context, *pb.RangeRequest, ...grpc.CallOption) (*pb.RangeResponse, error) {
	return &pb.RangeResponse{Count: s.keys}, s.readErr
}

func (s *lockStore) DeleteRange(context.Context, *pb.DeleteRangeRequest, ...grpc.CallOption) (*pb.DeleteRangeResponse, error) {
	s.unlocked = true
	return &pb.DeleteRangeResponse{}, nil
}

// lock is `kvctl lock --stop-on-loss`.
func (s *lockStore) lock(ctx context.Context, program ...string) error {
	flags := flag.NewFlagSet("lock", flag.ContinueOnError)
	flags.Bool("stop-on-loss", true, "")
	flags.Int("ttl", int(longTTL.Seconds()), "")
	return lock(ctx, &request{Context: ucli.NewContext(nil, flags, nil), store: s.client(ctx), args: append([]string{"name"}, program...)})
}

func TestARenewalCountsFromWhenItWasSent(t *testing.T) {
	down := errors.New("no quorum")
	for name, c := range map[string]struct {
		store         lockStore
		renewed, gone bool
	}{
		"held":          {store: lockStore{keys: 1}, renewed: true},
		"deleted":       {store: lockStore{}, gone: true},
		"expired":       {store: lockStore{renewErr: down}, gone: true},
		"not renewed":   {store: lockStore{keys: 1, renewErr: down}},
		"not confirmed": {store: lockStore{keys: 1, readErr: down}},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.store.latency = time.Second
			session, err := concurrency.NewSession(c.store.client(t.Context()))
			require.NoError(t, err)
			ctx, cancel := context.WithTimeout(t.Context(), 2*c.store.latency) // for one round
			defer cancel()
			began, renewals := time.Now(), make(chan time.Time, 1)
			confirmLock(ctx, session, concurrency.NewMutex(session, "name"), longTTL, renewals)
			switch {
			case c.renewed || c.gone:
				require.Len(t, renewals, 1, name)
				sent := <-renewals
				require.Equal(t, c.renewed, sent.Equal(began), name)
				require.Equal(t, c.gone, sent.IsZero(), name)
			default:
				require.Empty(t, renewals, name)
			}
		})
	}
}

func TestNoProgramStartsUnderALostLock(t *testing.T) {
	require.EqualError(t, new(lockStore).lock(t.Context(), "/nonexistent"), "lock lost on init")
}

func TestAFencedProgramDiesWithKvctl(t *testing.T) {
	store, file := &lockStore{keys: 1}, filepath.Join(t.TempDir(), "settings")
	require.NoError(t, store.lock(t.Context(), "sh", "-c", `exec setpriv --dump >"$0"`, file))
	settings, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Contains(t, string(settings), "Parent death signal: KILL")
	require.True(t, store.unlocked)
}

func TestAFencedProgramLeadsAGroupUnlessItHasTheTerminal(t *testing.T) {
	err := (&lockStore{keys: 1}).lock(t.Context(), "sh", "-c", `read -r _ _ _ _ group _ </proc/self/stat; test "$group" = $$`)
	if tty.IsForeground(0) {
		require.ErrorAs(t, err, new(*exitcode.Error))
		return
	}
	require.NoError(t, err)

	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	defer func() { require.NoError(t, master.Close()) }()
	require.NoError(t, unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetUint32(int(master.Fd()), unix.TIOCGPTN)
	require.NoError(t, err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	defer func() { require.NoError(t, terminal.Close()) }()
	again := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	again.Stdin, again.SysProcAttr = terminal, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	require.Empty(t, os.Getenv("TEST_IN_TERMINAL"), "the terminal is not the controlling one")
	again.Env = append(os.Environ(), "TEST_IN_TERMINAL=1")
	output, err := again.CombinedOutput()
	require.NoError(t, err, "%s", output)
}
