package peer

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

const (
	maxQueue  = 4096                   // messages that wait for one member
	tryAgain  = 100 * time.Millisecond // after a failed connection
	protocol  = "corebox-kv/1"
	maxBuffer = 1 << 20
)

var errStalled = errors.New("the member has not answered in time")

// A remote is another member.
type remote struct {
	// said is where the member says that it listens, tried after urls. A member that has moved
	// may be the only one from which this one can learn that.
	said atomic.Pointer[[]string]

	network   *Network
	id        uint64
	urls      []string
	queue     chan *raftpb.Message
	stop      context.CancelFunc
	connected atomic.Pointer[time.Time] // since when
	traffic   traffic
}

// run keeps a stream to the member open until the context ends.
func (r *remote) run(ctx context.Context) {
	log := r.network.config.Log.WithField("peer", Hex(r.id))
	var last string
	var took time.Duration // the last attempt to connect
	for ctx.Err() == nil {
		// A connection that stalls is given up soon, and a slow member gets more time with each attempt.
		attempt, cancel := context.WithCancelCause(ctx)
		timer := time.AfterFunc(max(r.network.config.Timeout, 2*took), func() { cancel(errStalled) })
		begin := time.Now()
		stream, err := r.open(attempt)
		timer.Stop()
		took = time.Since(begin)
		if err == nil {
			log.Info("connected to peer")
			last = ""
			now := time.Now()
			r.connected.Store(&now)
			err = r.write(attempt, stream)
			r.connected.Store(nil)
		}
		cancel(nil)
		if ctx.Err() != nil {
			return
		}
		if text := err.Error(); text != last { // once, not ten times a second
			log.WithError(err).Warn("lost a member")
			last = text
		}
		if _, refused := status.FromError(err); refused {
			r.network.config.Refused(ctx, err)
		}
		r.drop(ctx)
		clock.Sleep(ctx, tryAgain)
	}
}

// drop forgets what waits: by the time the member is back, raft has something newer to say.
func (r *remote) drop(ctx context.Context) {
	var lost []*raftpb.Message
	for more := len(r.queue); more > 0; more-- {
		lost = append(lost, <-r.queue)
	}
	if len(lost) > 0 {
		r.traffic.dropped(len(lost))
		r.network.config.Lost(ctx, r.id, lost)
	}
}

func (r *remote) open(ctx context.Context) (io.ReadWriteCloser, error) {
	resp, err := r.request(ctx, http.MethodGet, "/raft", nil, http.Header{"Connection": {"Upgrade"}, "Upgrade": {protocol}})
	if err != nil {
		return nil, err
	}
	stream, ok := resp.Body.(io.ReadWriteCloser)
	if !ok || resp.StatusCode != http.StatusSwitchingProtocols {
		resp.Body.Close()
		return nil, errors.New("unexpected protocol: is this the peer URL of a kvd member?")
	}
	return stream, nil
}

// write sends the queue until the connection or the context ends. What is in the queue goes
// out together.
func (r *remote) write(ctx context.Context, stream io.ReadWriteCloser) error {
	defer stream.Close()
	ended := make(chan error, 1)
	r.network.wait.Go(func() {
		_, err := stream.Read(make([]byte, 1)) // nothing ever comes but the end
		ended <- errors.Join(err, stream.Close())
	})
	defer context.AfterFunc(ctx, func() { stream.Close() })()
	var buffer []byte
	for {
		select {
		case err := <-ended:
			return err
		case m := <-r.queue:
			var err error
			buffer, err = appendFrame(buffer[:0], m)
			for err == nil && len(r.queue) > 0 && len(buffer) < maxBuffer {
				buffer, err = appendFrame(buffer, <-r.queue)
			}
			if err != nil {
				return err
			}
			begin := time.Now()
			_, err = stream.Write(buffer)
			r.traffic.add(len(buffer), time.Since(begin), err)
			if err != nil {
				return err
			}
			if cap(buffer) > 4*maxBuffer {
				buffer = nil
			}
		}
	}
}

// stream serves the other end: it leaves HTTP and takes messages until either side goes.
func (n *Network) stream(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Upgrade") != protocol {
		http.Error(w, "this is a peer URL; it only serves the protocol "+protocol+" between members", http.StatusUpgradeRequired)
		return
	}
	from, founding := callerOf(r).ID, foundingOf(r)
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	defer conn.Close()
	defer context.AfterFunc(n.ctx, func() { conn.Close() })()
	if _, err := io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: "+protocol+"\r\n\r\n"); err != nil {
		return
	}
	source := io.Reader(buffered)
	if r := n.remote(from); r != nil {
		source = counter{buffered, &r.traffic.in}
	}
	in := bufio.NewReaderSize(source, 64<<10)
	for {
		m, err := ReadMessage(in)
		if err == nil && (m.GetFrom() != from && !passedOn(m) || m.GetTo() != n.config.ID) {
			err = errors.New("a message has the wrong sender or recipient")
		}
		if err == nil {
			err = n.checkFounding(founding) // this member may have learned its own since
		}
		if err == nil {
			err = n.config.Receive(n.ctx, m)
		}
		if err != nil {
			n.config.Log.WithField("peer", Hex(from)).WithError(err).Debug("peer stream closed")
			return
		}
	}
}

// passedOn says whether a message may come from another member than the one that it names:
// whoever does not lead any more sends to the new leader what was meant for it.
func passedOn(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgProp || m.GetType() == raftpb.MsgReadIndex
}
