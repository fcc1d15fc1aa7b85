package setfacl

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/owner"
)

// The kernel's format, in linux/posix_acl_xattr.h.
const (
	version    = 2
	headerSize = 4
	entrySize  = 8

	tagOwner, tagUser, tagOwningGroup, tagGroup, tagMask, tagOthers = 0x01, 0x02, 0x04, 0x08, 0x10, 0x20

	noID = ^uint32(0)
)

type entry struct {
	Tag, Permissions uint16
	ID               uint32
}

// An edit sets or removes the entry of one user or group.
type edit struct {
	entry
	removes    bool
	mayExecute bool // X: if anybody may
}

func parseEdit(text string, removes bool) (e edit, err error) {
	kind, rest, _ := strings.Cut(text, ":")
	name, letters, _ := strings.Cut(rest, ":")
	e.removes = removes
	switch {
	case name == "" || (letters == "") != removes:
		return e, fmt.Errorf("%q is not an entry for a named user or group", text)
	case kind == "u" || kind == "user":
		e.Tag = tagUser
		e.ID, err = owner.UserID(name)
	case kind == "g" || kind == "group":
		e.Tag = tagGroup
		e.ID, err = owner.GroupID(name)
	default:
		return e, fmt.Errorf("%q is not for a user or a group", text)
	}
	if len(letters) == 1 && letters[0] >= '0' && letters[0] <= '7' {
		e.Permissions = uint16(letters[0] - '0')
		return e, err
	}
	for _, letter := range letters {
		if bit := strings.IndexRune("xwr", letter); bit >= 0 {
			e.Permissions |= 1 << bit
		} else if letter == 'X' {
			e.mayExecute = true
		} else if letter != '-' {
			return e, fmt.Errorf("%q has other permissions than r, w, x and X", text)
		}
	}
	return e, err
}

func (e edit) apply(list []entry, isExecutable bool) []entry {
	list = slices.DeleteFunc(list, func(other entry) bool { return other.Tag == e.Tag && other.ID == e.ID })
	if e.removes {
		return list
	}
	if e.mayExecute && isExecutable {
		e.Permissions |= 1
	}
	return append(list, e.entry)
}

func fromMode(mode fs.FileMode) []entry {
	bits := uint16(mode.Perm())
	return []entry{{tagOwner, bits >> 6, noID}, {tagOwningGroup, bits >> 3 & 7, noID}, {tagOthers, bits & 7, noID}}
}

// plain returns the entries that a mode has. The owning group keeps only what the mask has let it do.
func plain(list []entry) (kept []entry) {
	mask := slices.IndexFunc(list, func(e entry) bool { return e.Tag == tagMask })
	for _, e := range list {
		if e.Tag == tagOwningGroup && mask >= 0 {
			e.Permissions &= list[mask].Permissions
		}
		if e.Tag == tagOwner || e.Tag == tagOwningGroup || e.Tag == tagOthers {
			kept = append(kept, e)
		}
	}
	return kept
}

// withMask sorts a list, and gives it the mask that takes nothing from its entries.
func withMask(list []entry) []entry {
	const plainEntries = 3 // a list of no more is the file's mode
	if len(list) == plainEntries {
		return list
	}
	list = slices.DeleteFunc(list, func(e entry) bool { return e.Tag == tagMask })
	mask := entry{Tag: tagMask, ID: noID}
	for _, e := range list {
		if e.Tag != tagOwner && e.Tag != tagOthers {
			mask.Permissions |= e.Permissions
		}
	}
	list = append(list, mask)
	slices.SortFunc(list, func(a, b entry) int { return cmp.Or(cmp.Compare(a.Tag, b.Tag), cmp.Compare(a.ID, b.ID)) })
	return list
}

func decode(data []byte) ([]entry, error) {
	if len(data) < headerSize || binary.LittleEndian.Uint32(data) != version {
		return nil, errors.New("the ACL has an unknown format")
	}
	list := make([]entry, (len(data)-headerSize)/entrySize)
	_, err := binary.Decode(data[headerSize:], binary.LittleEndian, list)
	return list, err
}

func encode(list []entry) []byte {
	data, _ := binary.Append(binary.LittleEndian.AppendUint32(nil, version), binary.LittleEndian, list) // the size is fixed
	return data
}
