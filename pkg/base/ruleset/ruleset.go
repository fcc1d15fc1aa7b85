// Package ruleset notices when another program removes or changes corebox's part of the nftables
// ruleset. The host firewall and boxd each write their tables through Commit, and write them again
// when Seal.Check fails. See docs/adr/0070-restore-nftables.md.
//
// It acts on the network namespace of the calling thread.
package ruleset

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// EngineSeal is the name of boxd's Seal in its exec-root.
const EngineSeal = "nftables.json"

// EngineUnmarked is a file beside EngineSeal. It exists while the kernel refuses to mark the connections of containers.
const EngineUnmarked = "nftables.unmarked"

// attempts limits how often other programs' transactions make a read or a write start over.
const attempts = 4

// A Part is a table, or a chain in a table that is shared with other programs.
type Part struct {
	Family nftables.TableFamily `json:"family"`
	Table  string               `json:"table"`
	// Chain narrows the part to that chain and the rules that jump to it.
	Chain string `json:"chain,omitempty"`
	// Digest covers all of its content but the counters. It is empty if the part does not exist.
	Digest string `json:"digest,omitempty"`
}

// String names the part as nft does.
func (p Part) String() string {
	family := map[nftables.TableFamily]string{nftables.TableFamilyIPv4: "ip", nftables.TableFamilyIPv6: "ip6", nftables.TableFamilyINet: "inet"}[p.Family]
	if p.Chain != "" {
		return fmt.Sprintf("chain %s %s %s", family, p.Table, p.Chain)
	}
	return fmt.Sprintf("table %s %s", family, p.Table)
}

// A Seal holds parts as their owner left them.
type Seal []Part

// ErrChanged is wrapped by Check's error if the kernel no longer has what was sealed.
var ErrChanged = errors.New("another program has")

// Commit calls write, which makes one transaction, and seals the parts. If another transaction
// came between the two, it might have been sealed as well, so write is called again.
func Commit(parts []Part, write func() error) (Seal, error) {
	conn, err := dial()
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	for attempt := 1; ; attempt++ {
		before, err := generation(conn)
		if err != nil {
			return nil, err
		}
		if err := write(); err != nil {
			return nil, err
		}
		seal, after, err := read(conn, parts)
		if err != nil {
			return nil, err
		}
		if after-before <= 1 || attempt == attempts {
			return seal, nil
		}
	}
}

// Check compares the kernel with the seal.
func (s Seal) Check() error {
	if len(s) == 0 {
		return nil // and the kernel need not load nftables
	}
	conn, err := dial()
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	now, _, err := read(conn, s)
	if err != nil {
		return err
	}
	var changes []string
	for i, part := range now {
		switch part.Digest {
		case s[i].Digest:
		case "":
			changes = append(changes, "removed the "+part.String())
		default:
			changes = append(changes, "changed the "+part.String())
		}
	}
	if len(changes) == 0 {
		return nil
	}
	return fmt.Errorf("%w %s", ErrChanged, strings.Join(changes, ", "))
}

// Save overwrites file in place, which works on a full /run too.
func (s Seal) Save(file string) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // the writes report their errors
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
		return err
	}
	if _, err := f.Write(text); err != nil {
		return err
	}
	return f.Truncate(int64(len(text)))
}

// Load returns the seal that Save has written, or an empty one if there is none.
func Load(file string) (Seal, error) {
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	if err := unix.Flock(int(f.Fd()), unix.LOCK_SH); err != nil {
		return nil, err
	}
	var s Seal
	if err := json.NewDecoder(f).Decode(&s); err != nil {
		return nil, fmt.Errorf("cannot decode %s: %w", file, err)
	}
	return s, nil
}

func dial() (*netlink.Conn, error) {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to nftables: %w", err)
	}
	return conn, nil
}
