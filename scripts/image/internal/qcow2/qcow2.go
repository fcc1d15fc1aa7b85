// Package qcow2 writes a raw disk as a compressed qcow2 image, for the image builder. qemu-img does
// that only at zstd's default level, which makes the download an eighth larger.
//
// The format is in docs/interop/qcow2.rst of QEMU. The file has the header, the L1 table, the
// refcount table, one refcount block and the L2 tables, a cluster each, and then the compressed data.
package qcow2

import (
	"encoding/binary"
	"errors"
	"io"
)

const (
	clusterBits = 18
	// ClusterSize is the unit of compression. A larger one compresses better, and makes each first read slower.
	ClusterSize = 1 << clusterBits

	sectorSize   = 512
	tableEntries = ClusterSize / 8
	maxClusters  = ClusterSize / 2 // of the file, which one block of 16-bit refcounts covers

	copied     = 1 << 63 // the refcount is exactly 1
	compressed = 1 << 62
	sectorsBit = 62 - (clusterBits - 8) // of a compressed cluster's entry

	hasCompressionType = 1 << 3
	zstdCompression    = 1
)

// The indexes of the file's first clusters.
const (
	l1Cluster = iota + 1
	refcountTableCluster
	refcountBlockCluster
	firstL2Cluster
)

type header struct {
	Magic                 [4]byte
	Version               uint32
	BackingFile           [12]byte
	ClusterBits           uint32
	Size                  uint64
	Encryption            uint32
	L1Entries             uint32
	L1Offset              uint64
	RefcountTableOffset   uint64
	RefcountTableClusters uint32
	Snapshots             [12]byte
	IncompatibleFeatures  uint64
	OtherFeatures         [16]byte
	RefcountOrder         uint32
	Length                uint32
	CompressionType       uint8
	Padding               [7]byte
}

// Write writes a disk of size bytes. frames has a zstd frame for each of the disk's first clusters,
// or nil for one that is all zero.
func Write(w io.Writer, size uint64, frames [][]byte) error {
	l1Entries := divideUp(size, ClusterSize*tableEntries)
	if l1Entries > tableEntries || uint64(len(frames)) > divideUp(size, ClusterSize) {
		return errors.New("the disk is too large, or smaller than its data")
	}
	l2Tables := divideUp(uint64(len(frames)), tableEntries)
	file := make([]byte, (firstL2Cluster+l2Tables)*ClusterSize)
	setEntry := func(cluster, index, value uint64) {
		binary.BigEndian.PutUint64(file[cluster*ClusterSize+8*index:], value)
	}
	refer := func(cluster uint64) {
		count := file[refcountBlockCluster*ClusterSize+2*cluster:]
		binary.BigEndian.PutUint16(count, binary.BigEndian.Uint16(count)+1)
	}
	setEntry(refcountTableCluster, 0, refcountBlockCluster*ClusterSize)
	for table := range l2Tables {
		setEntry(l1Cluster, table, copied|(firstL2Cluster+table)*ClusterSize)
	}
	for cluster := range firstL2Cluster + l2Tables {
		refer(cluster)
	}
	for i, frame := range frames {
		if frame == nil {
			continue
		}
		first := uint64(len(file))
		file = append(file, frame...)
		last := uint64(len(file)) - 1
		if last/ClusterSize >= maxClusters {
			return errors.New("the compressed disk is too large")
		}
		furtherSectors := last/sectorSize - first/sectorSize
		setEntry(firstL2Cluster, uint64(i), compressed|furtherSectors<<sectorsBit|first)
		for cluster := first / ClusterSize; cluster <= last/ClusterSize; cluster++ {
			refer(cluster)
		}
	}
	h := header{
		Magic: [4]byte{'Q', 'F', 'I', 0xfb}, Version: 3, ClusterBits: clusterBits, Size: size,
		L1Entries: uint32(l1Entries), L1Offset: l1Cluster * ClusterSize,
		RefcountTableOffset: refcountTableCluster * ClusterSize, RefcountTableClusters: 1, RefcountOrder: 4,
		IncompatibleFeatures: hasCompressionType, CompressionType: zstdCompression, Length: uint32(binary.Size(header{})),
	}
	if _, err := binary.Encode(file, binary.BigEndian, h); err != nil {
		return err
	}
	padding := divideUp(uint64(len(file)), sectorSize)*sectorSize - uint64(len(file))
	_, err := w.Write(append(file, make([]byte, padding)...))
	return err
}

func divideUp(n, unit uint64) uint64 { return (n + unit - 1) / unit }
