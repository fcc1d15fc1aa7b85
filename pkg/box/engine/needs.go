package engine

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"go.etcd.io/bbolt"
)

// needsBucket has a second copy of each container's recordedNeeds, so that a damaged record keeps
// only the container's own volumes, images and networks from being removed.
const needsBucket = "needs"

// recordedNeeds are the fields of a Record that name other objects.
type recordedNeeds struct {
	ImageID       string
	Mounts        json.RawMessage // which must not be missing
	Bound         []string
	BindsReviewed bool
	Networks      map[string]*network.EndpointSettings
}

// decodeNeeds takes a record or its copy. It returns nil if that does not tell them all.
func decodeNeeds(data []byte) *Record {
	var part recordedNeeds
	if json.Unmarshal(data, &part) != nil || part.ImageID == "" {
		return nil
	}
	r := &Record{ImageID: part.ImageID, Bound: part.Bound, Networks: part.Networks}
	if json.Unmarshal(part.Mounts, &r.Mounts) != nil {
		return nil
	}
	hasBinds := slices.ContainsFunc(r.Mounts, func(p container.MountPoint) bool { return p.Type == mount.TypeBind })
	if hasBinds && !part.BindsReviewed { // they may lead into any volume
		return nil
	}
	return r
}

func storedNeeds(tx *bbolt.Tx, id []byte) []byte {
	if bucket := tx.Bucket([]byte(needsBucket)); bucket != nil {
		return bucket.Get(id)
	}
	return nil
}

// putNeeds leaves out the addresses, so that a start or a stop has nothing more to write.
func putNeeds(tx *bbolt.Tx, r *Record) error {
	mounts, err := json.Marshal(r.Mounts)
	if err != nil {
		return err
	}
	networks := map[string]*network.EndpointSettings{}
	for name := range r.Networks {
		networks[name] = nil
	}
	data, err := json.Marshal(recordedNeeds{ImageID: r.ImageID, Mounts: mounts, Bound: r.Bound, BindsReviewed: r.BindsReviewed, Networks: networks})
	if err != nil || bytes.Equal(data, storedNeeds(tx, []byte(r.ID))) {
		return err
	}
	bucket, err := tx.CreateBucketIfNotExists([]byte(needsBucket))
	if err != nil {
		return err
	}
	return bucket.Put([]byte(r.ID), data)
}
