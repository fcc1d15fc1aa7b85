//go:build !client

package sealed

import (
	"bytes"
	"errors"
	"fmt"
	"uuid"

	"github.com/corebox-os/corebox/pkg/disk/dm"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/luks"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
)

// markBlock holds the request, which must stay until the header replaces it.
const markBlock = 4096

// A Partition is where STATE is.
type Partition struct {
	ext4.Disk
	Size int64
	// Erase removes what the plain file system left from an offset on. It may be nil.
	Erase func(from int64) error
}

// Start does for a boot what the partition asks for: it unseals a volume, or makes one where that
// was requested. It never overwrites a volume that has been in use. The volume is returned also
// with an error, if its header can be read.
//
// An unused volume is made again, with a NEW volume key. The boot that makes a volume accepts an
// unsigned config, and the mark "unused" is as unsigned as that.
func Start(p Partition, t tpm.TPM, b tpm.Boot) (v *Volume, mapping dm.Crypt, isNew bool, err error) {
	contents, err := handover.Examine(p)
	if err != nil {
		return nil, mapping, false, err
	}
	if contents.Requested {
		v, mapping, err = create(p, t, b, contents.Discard)
		return v, mapping, true, err
	}
	v, err = Open(p, p.Size)
	if err != nil {
		return nil, mapping, false, err
	}
	if !v.Unused() {
		mapping, err = v.Unseal(t, b)
		return v, mapping, false, err
	}
	if err := handover.Request(p, v.Discards()); err != nil {
		return nil, mapping, false, err
	}
	v, mapping, err = create(p, t, b, v.Discards())
	return v, mapping, true, err
}

func create(p Partition, t tpm.TPM, b tpm.Boot, discard bool) (*Volume, dm.Crypt, error) {
	policy, err := t.Policy(b)
	if err != nil {
		return nil, dm.Crypt{}, err
	}
	o := luks.Options{UUID: uuid.NewV4().String(), SectorSize: 4096, Discard: discard}
	if p.Size%4096 != 0 {
		o.SectorSize = 512
	}
	e, err := luks.Create(handover.HeaderSize, o)
	if err != nil {
		return nil, dm.Crypt{}, err
	}
	first := token{Type: tokenType, Format: tokenFormat, Unused: true}
	if err := first.addKeys(e, policy, nil); err != nil {
		return nil, dm.Crypt{}, err
	}
	// Nothing depends on a seal that has not been seen to open.
	key, err := t.Unseal(first.Seals[0], b.Signatures)
	if err != nil {
		return nil, dm.Crypt{}, err
	}
	if !bytes.Equal(key, nodeKey(e.VolumeKey(), first.Salt)) {
		return nil, dm.Crypt{}, errors.New("the TPM unseals another key than the sealed one")
	}
	if p.Erase != nil {
		if err := p.Erase(markBlock); err != nil {
			return nil, dm.Crypt{}, fmt.Errorf("cannot erase the plain file system: %w", err)
		}
	}
	v := &Volume{disk: p, size: p.Size}
	if err := v.update(e, first); err != nil {
		return nil, dm.Crypt{}, err
	}
	mapping, err := v.Unlock(key)
	return v, mapping, err
}

// Destroy makes the data unreadable for good, by overwriting both headers and all key slots, and
// leaves an empty partition. After a power cut the volume is either intact or given up; the next
// boot then overwrites the headers, without whose salts no key slot opens.
func Destroy(d ext4.Disk) error {
	if err := ext4.Claim(d); err != nil {
		return err
	}
	const claimSize = 512
	if _, err := d.WriteAt(make([]byte, luks.DataOffset-claimSize), claimSize); err != nil {
		return err
	}
	return d.Sync()
}
