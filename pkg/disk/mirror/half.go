package mirror

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"
)

// A Half is what md's superblock on a STATE partition says (version 1.2 in linux/raid/md_p.h).
type Half struct {
	Disk, Partition string // paths; ReadHalf leaves them empty
	Array           [16]byte
	ID              [16]byte
	Partner         [16]byte // the ID at PartnerAt, or zero
	Number          int      // of this half; a later one may get it again
	Peers           []int    // the numbers of the others that were in the array when this half last was
	Events          uint64   // counts the changes of the superblock
	Rebuilding      bool     // it lacks some of the data
}

// PartnerAt is where a half has the ID of the other one, before md's superblock. md itself knows
// only numbers, and gives a replacement the number of the half that it replaces.
const PartnerAt = 512

// ReadHalf reads the superblock of a partition.
func ReadHalf(partition io.ReaderAt) (Half, error) {
	const (
		offset, size, magic                          = 4096, 4096, 0xa92b4efc
		featuresAt, arrayAt, levelAt, numberAt, idAt = 8, 16, 72, 160, 168
		eventsAt, checksumAt, countAt, rolesAt       = 200, 216, 220, 256
		hasRecoveryOffset, firstSpecialRole, isRAID1 = 2, 0xff00, 1
	)
	le := binary.LittleEndian
	super := make([]byte, size)
	if _, err := partition.ReadAt(super, offset); err != nil {
		return Half{}, err
	}
	count := int64(le.Uint32(super[countAt:]))
	if le.Uint32(super) != magic || le.Uint32(super[levelAt:]) != isRAID1 || rolesAt+2*count > size {
		return Half{}, errors.New("it has no RAID 1 superblock")
	}
	stated := le.Uint32(super[checksumAt:])
	le.PutUint32(super[checksumAt:], 0)
	clear(super[rolesAt+2*count:])
	if checksum(super) != stated {
		return Half{}, errors.New("its RAID superblock is damaged")
	}
	h := Half{Array: [16]byte(super[arrayAt:]), Number: int(le.Uint32(super[numberAt:])), Events: le.Uint64(super[eventsAt:])}
	h.ID = [16]byte(super[idAt:])
	if _, err := partition.ReadAt(h.Partner[:], PartnerAt); err != nil {
		return Half{}, err
	}
	isSpare := true
	for number := range int(count) {
		switch role := le.Uint16(super[rolesAt+2*number:]); {
		case role >= firstSpecialRole:
		case number == h.Number:
			isSpare = false
		default:
			h.Peers = append(h.Peers, number)
		}
	}
	h.Rebuilding = isSpare || le.Uint32(super[featuresAt:])&hasRecoveryOffset != 0
	return h, nil
}

func checksum(super []byte) uint32 {
	var sum uint64
	for word := range slices.Chunk(super, 4) {
		sum += uint64(binary.LittleEndian.Uint32(word))
	}
	return uint32(sum) + uint32(sum>>32)
}

// lists reports whether other was in the array when h last was. A half that runs alone drops its
// peer from its superblock before it writes anything else.
func (h Half) lists(other Half) bool {
	isPartner := h.Partner == other.ID || h.Partner == [16]byte{}
	return isPartner && h.Array == other.Array && slices.Contains(h.Peers, other.Number)
}

// inStep allows for a power cut between the writes of the two superblocks, as md does.
func (h Half) inStep(other Half) bool {
	apart := max(h.Events, other.Events) - min(h.Events, other.Events)
	return h.lists(other) && other.lists(h) && apart <= 1
}

// Supersedes reports whether h went on without other, which has not run since. other then has
// nothing that h lacks.
func (h Half) Supersedes(other Half) bool {
	return other.lists(h) && !h.lists(other) && h.Events >= other.Events
}

// SharesHistory reports whether one of two halves has all the data of the other.
func (h Half) SharesHistory(other Half) bool {
	return h.inStep(other) || h.Supersedes(other) || other.Supersedes(h)
}
