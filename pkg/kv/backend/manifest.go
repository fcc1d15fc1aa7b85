package backend

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"sync"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// The manifest is a second file with everything that the database has, except that each value of a
// key is replaced by its size and checksum. It tells what a damaged database has lost, even after a
// restart (docs/adr/0106-kv-damage.md). A commit appends to it and does not sync it. A manifest that
// has fallen behind is still right about an earlier entry of the log.
//
// It is a series of frames. The first has the owner's name, and the others have changes.
const manifestSuffix = ".manifest"

// A frameHead stands before a frame's payload, big endian. The payload's CRC-32C follows it.
type frameHead struct {
	Size     uint32
	Complete bool // the frames up to this one are a state of the database
	tally
}

// A tally describes the database and the manifest after a frame.
type tally struct {
	Sum    uint64 // see checksum.go
	Live   int64  // about the Weight that a new manifest would have
	Weight int64  // one for each change, and more for a large one
}

// Fields that stand in for the value in a record of the manifest.
const sizeField, sumField = 101, 102

// A manifestWriter appends frames to a file.
type manifestWriter struct {
	file *os.File
	tally
	payload, record []byte
}

func (w *manifestWriter) add(bucket Bucket, key, value []byte) {
	if bucket == Keys && value != nil {
		w.record = withoutValue(w.record[:0], value)
		value = w.record
	}
	w.payload = protowire.AppendBytes(protowire.AppendString(w.payload, string(bucket)), key)
	w.payload = protowire.AppendVarint(w.payload, protowire.EncodeBool(value != nil))
	w.payload = protowire.AppendBytes(w.payload, value)
	w.Weight += 1 + int64(len(value))/256
}

func withoutValue(b, data []byte) []byte {
	var r record
	_ = r.decode(data) // Load refuses a file with such a record
	b = protowire.AppendBytes(protowire.AppendTag(b, 1, protowire.BytesType), r.key)
	b = appendNumber(b, 2, r.create)
	b = appendNumber(b, 4, r.count)
	b = appendNumber(b, 6, r.lease)
	b = appendNumber(b, noteField, r.note)
	b = appendNumber(b, sizeField, int64(len(r.value)))
	return appendNumber(b, sumField, int64(mvcc.Checksum(r.value)))
}

// commit writes the changes of one commit, which led to the sum.
func (w *manifestWriter) commit(changes []change, sum uint64) error {
	for _, c := range changes {
		w.add(c.bucket, c.key, c.value)
		switch {
		case c.bucket != Keys:
		case c.value == nil:
			w.Live--
		default:
			w.Live++
		}
	}
	w.Sum = sum
	return w.endFrame(true)
}

func (w *manifestWriter) endFrame(complete bool) error {
	head, err := binary.Append(nil, binary.BigEndian, frameHead{uint32(len(w.payload)), complete, w.tally})
	if err != nil {
		return err
	}
	sum := crc32.Update(crc32.Checksum(head, castagnoli()), castagnoli(), w.payload)
	if _, err := w.file.Write(binary.BigEndian.AppendUint32(head, sum)); err != nil {
		return err
	}
	_, err = w.file.Write(w.payload)
	w.payload = w.payload[:0]
	if cap(w.payload) > 4<<20 {
		w.payload = nil
	}
	return err
}

func errNoManifest() error {
	return fmt.Errorf("%w, and there is no manifest that tells which keys are intact", ErrDamaged)
}

// readManifest visits the payloads of an owner's manifest up to the first frame that is not whole.
// The empty owner is anybody. It returns the last head, and whether nothing follows that frame.
func readManifest(file *os.File, owner string, visit func(payload []byte)) (last frameHead, atEnd bool, err error) {
	info, err := file.Stat()
	if err != nil {
		return last, false, err
	}
	in, left := bufio.NewReaderSize(file, 256<<10), info.Size()
	raw := make([]byte, binary.Size(last)+4)
	var payload []byte
	for n := 0; left > 0; n++ {
		var head frameHead
		if _, err := io.ReadFull(in, raw); err != nil {
			break
		}
		size, _ := binary.Decode(raw, binary.BigEndian, &head) // raw is long enough
		if int64(head.Size) > left {
			break
		}
		payload = append(payload[:0], make([]byte, head.Size)...)
		_, err := io.ReadFull(in, payload)
		sum := crc32.Update(crc32.Checksum(raw[:size], castagnoli()), castagnoli(), payload)
		isForeign := n == 0 && owner != "" && string(payload) != owner
		if err != nil || sum != binary.BigEndian.Uint32(raw[size:]) || isForeign {
			break
		}
		if n > 0 {
			visit(payload)
		}
		last, left = head, left-int64(len(raw)+len(payload))
	}
	if !last.Complete {
		return last, false, errNoManifest()
	}
	return last, left == 0, nil
}

// eachChange takes a payload apart. Its checksum was good.
func eachChange(payload []byte, visit func(change)) {
	next := func() []byte {
		data, n := protowire.ConsumeBytes(payload)
		payload = payload[max(n, 0):]
		return data
	}
	for len(payload) > 0 {
		c := change{bucket: Bucket(next()), key: next()}
		if len(payload) == 0 {
			return
		}
		isPut := payload[0] != 0
		payload = payload[1:]
		if value := next(); isPut {
			c.value = value
		}
		visit(c)
	}
}

// A keeper keeps a backend's manifest current. Backend.write protects it.
type keeper struct {
	owner   string
	current *manifestWriter // nil while the manifest is behind
	failed  time.Time       // when it last could not be written, or was dropped

	// While a new manifest is written, the commits meanwhile go to a nameless file.
	later   *manifestWriter
	stop    context.CancelFunc
	writing sync.WaitGroup
}

// KeepManifest has commits keep a manifest beside the file, for OpenDamaged. One that is missing or
// behind is written in the background. Call it BEFORE the first Commit.
func (b *Backend) KeepManifest(owner string) {
	b.write.Lock()
	defer b.write.Unlock()
	b.keeper = &keeper{owner: owner, stop: func() {}}
	var sum uint64
	err := b.view(func(tx *bbolt.Tx) error {
		sum, _, _ = storedChecksum(tx)
		return nil
	})
	if err != nil {
		return
	}
	if file, err := os.OpenFile(b.path+manifestSuffix, os.O_RDWR|os.O_APPEND, 0); err == nil {
		last, atEnd, _ := readManifest(file, owner, func([]byte) {})
		if atEnd && last.Sum == sum && !b.isManifestKept() {
			b.keeper.current = &manifestWriter{file: file, tally: last.tally}
			return
		}
		_ = file.Close() // it was only read
	}
	b.renewManifest()
}

// noteCommit follows a commit. The store works without a manifest, so a failure only delays it.
func (b *Backend) noteCommit(changes []change, sum uint64) {
	k := b.keeper
	if k == nil {
		return
	}
	if k.current != nil && k.current.commit(changes, sum) != nil {
		k.close()
		k.failed = time.Now()
	}
	if k.later != nil && k.later.commit(changes, sum) != nil {
		k.stop()
	}
	b.renewManifestIfDue()
}

func (b *Backend) renewManifestIfDue() {
	k := b.keeper
	const slack = 50_000 // changes that are not worth reading the database for
	isDue := k.current == nil || k.current.Weight > 2*k.current.Live+slack
	if isDue && k.later == nil && time.Since(k.failed) > 10*time.Second {
		b.renewManifest()
	}
}

func (k *keeper) close() {
	if k.current != nil {
		_ = k.current.file.Close() // its frames have checksums
		k.current = nil
	}
}

// renewManifest starts to write a manifest of the file as it is now.
func (b *Backend) renewManifest() {
	k, path := b.keeper, b.path+manifestSuffix+".new"
	k.failed = time.Now()
	snapshot, err := b.Snapshot()
	if err != nil {
		return
	}
	later, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil || os.Remove(path) != nil {
		_ = later.Close() // nothing was written to either
		_ = snapshot.Close()
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	k.later, k.stop = &manifestWriter{file: later}, stop
	k.writing.Go(func() {
		defer stop()
		w, err := writeManifest(ctx, path, k.owner, snapshot)
		_ = snapshot.Close() // it was only read
		b.write.Lock()
		defer b.write.Unlock()
		if err == nil && ctx.Err() == nil && w.adopt(k.later) == nil && os.Rename(path, b.path+manifestSuffix) == nil {
			k.close()
			k.current, k.failed = w, time.Time{}
		} else if w != nil {
			_ = w.file.Close() // it is not wanted
			_ = os.Remove(path)
		}
		_ = later.Close()
		k.later = nil
	})
}

func writeManifest(ctx context.Context, path, owner string, snapshot *Snapshot) (*manifestWriter, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	w := &manifestWriter{file: file, payload: []byte(owner)}
	if err := w.endFrame(false); err != nil {
		return w, err
	}
	w.Sum, err = snapshot.walk(ctx, func(bucket, key, value []byte) error {
		w.add(Bucket(bucket), key, value)
		if len(w.payload) < 256<<10 {
			return nil
		}
		return w.endFrame(false)
	})
	if err != nil {
		return w, err
	}
	w.Live = w.Weight
	if err := w.endFrame(true); err != nil {
		return w, err
	}
	return w, file.Sync()
}

// adopt appends the frames that another writer has begun at nothing.
func (w *manifestWriter) adopt(later *manifestWriter) error {
	if _, err := later.file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	copied, err := io.Copy(w.file, bufio.NewReader(later.file))
	if err != nil || copied == 0 {
		return err
	}
	w.tally = tally{Sum: later.Sum, Live: w.Live + later.Live, Weight: w.Weight + later.Weight}
	return w.endFrame(true)
}

// dropManifest comes before another member's file takes the place of this one. A commit starts a new
// manifest a little later, when the member has caught up.
func (b *Backend) dropManifest() error {
	if k := b.keeper; k != nil {
		k.stop()
		k.close()
		k.failed = time.Now()
	}
	return os.RemoveAll(b.path + manifestSuffix)
}

// renewSmallManifest does not wait for that if the new file is read in a moment.
func (b *Backend) renewSmallManifest() {
	const small = 64 << 20
	if b.keeper != nil && b.used.Load() <= small {
		b.keeper.failed = time.Time{}
		b.renewManifestIfDue()
	}
}

// closeManifest is for a caller that does NOT hold write.
func (b *Backend) closeManifest() {
	b.write.Lock()
	k := b.keeper
	b.keeper = nil
	b.write.Unlock()
	if k != nil {
		k.stop()
		k.writing.Wait()
		k.close()
	}
}
