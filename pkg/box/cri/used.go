package cri

import (
	"maps"
	"sync"
	"time"

	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/corebox-os/corebox/pkg/box/engine"
)

func number(n uint64) *runtime.UInt64Value { return &runtime.UInt64Value{Value: n} }

// A disk remembers how much is in folders: kubelets ask every few seconds, and to count takes
// a look at every file.
type disk struct {
	mu   sync.Mutex
	last map[string]*count // by folder
}

// A count is one look at a folder. Whoever asks meanwhile waits for it.
type count struct {
	done  chan struct{} // closed when usage is there
	usage *runtime.FilesystemUsage
}

// fresh is how old a measurement may be.
const fresh = 10 * time.Second

func (c *count) old() bool {
	select {
	case <-c.done:
		return time.Since(time.Unix(0, c.usage.GetTimestamp())) > fresh
	default:
		return false
	}
}

func (d *disk) usage(dir string) *runtime.FilesystemUsage { return d.count(dir, engine.Usage) }

// count returns what look says of a folder, or has said just now.
func (d *disk) count(dir string, look func(string) (bytes, files int64)) *runtime.FilesystemUsage {
	d.mu.Lock()
	maps.DeleteFunc(d.last, func(_ string, c *count) bool { return c.old() })
	c := d.last[dir]
	if c != nil {
		d.mu.Unlock()
		<-c.done
		return c.usage
	}
	c = &count{done: make(chan struct{})}
	if d.last == nil {
		d.last = map[string]*count{}
	}
	d.last[dir] = c
	d.mu.Unlock()
	bytes, files := look(dir)
	c.usage = &runtime.FilesystemUsage{
		Timestamp: time.Now().UnixNano(), FsId: &runtime.FilesystemIdentifier{Mountpoint: dir}, UsedBytes: number(uint64(bytes)), InodesUsed: number(uint64(files)),
	}
	close(c.done)
	return c.usage
}

// Cores remember how much time containers have used, to tell how much they use now.
type cores struct {
	mu   sync.Mutex
	last map[string]used // by container
}

type used struct {
	at        time.Time
	total     uint64 // nanoseconds
	perSecond uint64 // nanoseconds in the time before that
}

// rate returns how many nanoseconds a second a container uses, measured over at least a second.
func (c *cores) rate(id string, at time.Time, total uint64) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.last, func(_ string, u used) bool { return at.Sub(u.at) > time.Hour }) // gone long ago
	before, ok := c.last[id]
	passed := at.Sub(before.at)
	if ok && passed < time.Second {
		return before.perSecond
	}
	now := used{at: at, total: total}
	if ok && total >= before.total {
		now.perSecond = uint64(float64(total-before.total) / passed.Seconds())
	}
	if c.last == nil {
		c.last = map[string]used{}
	}
	c.last[id] = now
	return now.perSecond
}
