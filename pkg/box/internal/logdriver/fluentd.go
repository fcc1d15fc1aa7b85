package logdriver

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
)

const (
	maxRetryWait = time.Minute
	ackTimeout   = time.Minute
	maxAck       = 256 // bytes

	maxBuffered = 64 << 20 // bytes in the lines of an asynchronous driver, however many it may hold
)

type fluentdOptions struct {
	address
	async, ack, subSecond bool
	buffer                int64 // entries
	retries               uint64
	retryWait, reconnect  time.Duration
}

func parseFluentd(options map[string]string) (fluentdOptions, error) {
	r := &reader{options: options}
	o := fluentdOptions{ack: r.boolean("fluentd-request-ack"), subSecond: r.boolean("fluentd-sub-second-precision")}
	o.async = r.boolean("fluentd-async") || r.boolean("fluentd-async-connect")
	local := address{network: "tcp", at: "127.0.0.1:24224"}
	o.address = option(r, "fluentd-address", local, "[tcp:// or tls://]HOST[:PORT], or unix:///PATH", func(text string) (address, error) {
		if !strings.Contains(text, "://") {
			text = "tcp://" + text
		}
		return parseAddress(text, "24224", map[string]address{"tcp": {network: "tcp"}, "tls": {network: "tcp", tls: true}, "unix": {network: "unix"}})
	})
	o.buffer = option(r, "fluentd-buffer-limit", 1<<20, "a number of lines", units.RAMInBytes)
	o.retries = option(r, "fluentd-max-retries", math.MaxInt32, "a number", func(text string) (uint64, error) { return strconv.ParseUint(text, 10, 63) })
	o.retryWait = option(r, "fluentd-retry-wait", time.Second, "a duration like 1s", time.ParseDuration)
	o.reconnect = option(r, "fluentd-async-reconnect-interval", 0, "a duration like 1s", time.ParseDuration)
	if o.buffer <= 0 {
		r.refuse("fluentd-buffer-limit", "a number of lines")
	}
	if o.retryWait <= 0 {
		r.refuse("fluentd-retry-wait", "a duration like 1s")
	}
	inRange := o.reconnect >= 100*time.Millisecond && o.reconnect <= 10*time.Second
	if o.reconnect != 0 && !inRange {
		r.refuse("fluentd-async-reconnect-interval", "100ms to 10s")
	}
	return o, r.err
}

// fluentd speaks the Message mode of Fluentd's Forward Protocol v1.
type fluentd struct {
	fluentdOptions
	link   *link
	tag    string
	fields map[string]string
	parts  map[string]part // of the long line that is under way, by stream
}

type part struct {
	id      string
	ordinal int
}

func openFluentd(c Config) (*Sender, error) {
	o, err := parseFluentd(c.Options)
	if err != nil {
		return nil, err
	}
	f := &fluentd{fluentdOptions: o, link: newLink(o.address, new(tls.Config)), tag: c.Tag, fields: c.Fields, parts: map[string]part{}}
	s := &Sender{link: f.link, deliver: f.deliver}
	if o.async {
		s.queue = newQueue(maxBuffered, o.buffer, f.deliver)
		return s, nil
	}
	return s, f.link.connect()
}

func (f *fluentd) deliver(e Entry) {
	chunk := ""
	if f.ack {
		chunk = base64.StdEncoding.EncodeToString([]byte(rand.Text()[:16]))
	}
	message := f.message(e, chunk)
	wait := f.retryWait
	for retries := uint64(0); f.attempt(message, chunk) != nil; retries++ {
		if retries >= f.retries || !sleep(f.link.retrying, wait) {
			return
		}
		wait = min(wait+wait/2, maxRetryWait)
	}
}

func (f *fluentd) attempt(message []byte, chunk string) error {
	if f.reconnect > 0 && time.Since(f.link.connected) > f.reconnect {
		f.link.disconnect() // the name may have another address now
	}
	if err := f.link.write(message); err != nil || chunk == "" {
		return err
	}
	err := f.awaitAck(chunk)
	if err != nil {
		f.link.disconnect()
	}
	return err
}

// awaitAck reads the response {"ack": chunk}, whose last bytes are the chunk in any encoding.
func (f *fluentd) awaitAck(chunk string) error {
	if err := f.link.conn.SetReadDeadline(time.Now().Add(ackTimeout)); err != nil {
		return err
	}
	response := make([]byte, maxAck)
	for have := 0; have < maxAck; {
		n, err := f.link.conn.Read(response[have:])
		have += n
		if bytes.HasSuffix(response[:have], []byte(chunk)) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return errors.New("the response is no acknowledgement")
}

func (f *fluentd) record(e Entry) map[string]string {
	record := map[string]string{"source": e.Stream, "log": strings.TrimSuffix(string(e.Line), "\n")}
	maps.Copy(record, f.fields)
	p, continued := f.parts[e.Stream]
	if !continued && !e.More {
		return record
	}
	if !continued {
		p.id = rand.Text()
	}
	p.ordinal++
	f.parts[e.Stream] = p
	if !e.More {
		delete(f.parts, e.Stream)
	}
	record["partial_message"], record["partial_id"] = "true", p.id
	record["partial_ordinal"], record["partial_last"] = strconv.Itoa(p.ordinal), strconv.FormatBool(!e.More)
	return record
}

// Formats of MessagePack.
const (
	array4  = 0x94
	uint32F = 0xce
	ext8    = 0xd7
	str32   = 0xdb
	map32   = 0xdf
)

// message encodes [tag, time, record, options].
func (f *fluentd) message(e Entry, chunk string) []byte {
	out := appendString([]byte{array4}, f.tag)
	seconds := uint32(e.Time.Unix())
	if f.subSecond {
		const eventTime = 0
		out = binary.BigEndian.AppendUint32(append(out, ext8, eventTime), seconds)
		out = binary.BigEndian.AppendUint32(out, uint32(e.Time.Nanosecond()))
	} else {
		out = binary.BigEndian.AppendUint32(append(out, uint32F), seconds)
	}
	options := map[string]string{}
	if chunk != "" {
		options["chunk"] = chunk
	}
	return appendMap(appendMap(out, f.record(e)), options)
}

func appendString(to []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint32(append(to, str32), uint32(len(s))), s...)
}

func appendMap(to []byte, m map[string]string) []byte {
	to = binary.BigEndian.AppendUint32(append(to, map32), uint32(len(m)))
	for _, key := range slices.Sorted(maps.Keys(m)) {
		to = appendString(appendString(to, key), m[key])
	}
	return to
}
