package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
)

// An identity is who the member is for ever. It lies with the log, so that a member that has
// lost its log has lost its name as well: it could no longer say what it had promised.
type identity struct {
	Cluster uint64 `json:"cluster"`
	Member  uint64 `json:"member"`
	// Known is set BEFORE the member tells the cluster about itself. So a member that the
	// others know, and that is not Known to itself, has lost its data.
	Known bool `json:"known"`
	// Restored says that the cluster began with data, which a member can only get by a snapshot.
	Restored bool `json:"restored,omitempty"`
	// Peers are who to talk to until the log tells.
	Peers []cluster.Member `json:"peers,omitempty"`
	// Sum is checksum's result in the file. A stored file may have none.
	Sum uint32 `json:"sum,omitempty"`
}

func (me identity) checksum() uint32 {
	return crc32.ChecksumIEEE(fmt.Append(nil, me.Cluster, me.Member, me.Known, me.Restored))
}

// owner names the member in its manifest.
func (me identity) owner() string { return fmt.Sprintf("%x/%x", me.Cluster, me.Member) }

func identityFile(dir string) string { return filepath.Join(dir, "log", "member.json") }

// Exists says whether dir has the data of a member, which then knows its cluster.
func Exists(dir string) bool {
	me, err := readIdentity(dir)
	return err != nil || me != nil && me.Known
}

// readIdentity returns nil when there is none.
func readIdentity(dir string) (*identity, error) {
	me := &identity{}
	err := jsonfile.Read(identityFile(dir), me)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err == nil && me.Sum != 0 && me.Sum != me.checksum() {
		err = errors.New("it does not match its checksum")
	}
	if err != nil {
		return nil, advise(dir, fmt.Errorf("cannot read the member identity from %s: %w", identityFile(dir), err), fromRemains)
	}
	return me, nil
}

func (me identity) write(dir string) error {
	me.Sum = me.checksum()
	data, err := json.Marshal(me)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(identityFile(dir)), 0o700); err != nil {
		return fmt.Errorf("cannot create the data directory: %w", err)
	}
	return atomicfile.Write(identityFile(dir), append(data, '\n'), 0o600)
}
