package shim

import (
	"encoding/json"

	"github.com/corebox-os/corebox/pkg/box/internal/logdriver"
)

// Logging is what a log driver does besides writing Config.Log.
type Logging struct {
	Attrs  map[string]string // of each record in the file
	Buffer int64             // bytes that may wait for each destination; with 0 the process waits
	Remote *logdriver.Config // nil without a server
}

// configure adds the journal, the server and the queues that a Config asks for.
func (l *logger) configure(c *Config) (err error) {
	if c.Journal != "" {
		j, err := openJournal(journalSocket, c.Journal)
		if err != nil {
			return err
		}
		l.forward = func(e logdriver.Entry) { j.add(e.Stream, e.Line) }
	}
	if c.Logging == nil {
		return nil
	}
	if len(c.Logging.Attrs) > 0 {
		l.attrs, err = json.Marshal(c.Logging.Attrs)
		if err != nil {
			return err
		}
	}
	if c.Logging.Remote != nil {
		l.remote, err = logdriver.Open(*c.Logging.Remote)
		if err != nil {
			return err
		}
		l.forward = l.remote.Send
	}
	if c.Logging.Buffer == 0 {
		return nil
	}
	// Each destination has its own queue, so a server that is down takes nothing from the file.
	l.queues = []*logdriver.Queue{logdriver.NewQueue(c.Logging.Buffer, func(e logdriver.Entry) { _ = l.store(e) })}
	if l.forward != nil {
		l.queues = append(l.queues, logdriver.NewQueue(c.Logging.Buffer, l.forward))
	}
	return nil
}

// dispatch hands an entry to all destinations, and returns the error of the file.
func (l *logger) dispatch(e logdriver.Entry) error {
	if len(l.queues) > 0 {
		for _, q := range l.queues {
			q.Add(e)
		}
		return nil
	}
	err := l.store(e)
	if l.forward != nil {
		l.forwarding.Lock()
		defer l.forwarding.Unlock()
		l.forward(e)
	}
	return err
}

// hurry keeps a server from delaying the news that the process has exited. l may be nil.
func (l *logger) hurry() {
	if l != nil && l.remote != nil {
		l.remote.Hurry()
	}
}

// drain delivers what is still queued. l may be nil.
func (l *logger) drain() {
	if l == nil {
		return
	}
	for _, q := range l.queues {
		q.Close()
	}
	if l.remote != nil {
		l.remote.Close()
	}
}
