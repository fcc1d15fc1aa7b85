//go:build !client

package image

import (
	"errors"

	"go.etcd.io/bbolt"
)

// format is the version of images.db; package recorddb says when it changes.
const format = 1

// ErrUnreadable says that an image's record or configuration cannot be decoded.
var ErrUnreadable = errors.New("unreadable image")

// Unreadable returns the images whose parts are unknown, by ID, with the reason. Their
// records are kept, and no blob or layer is deleted until each is added again or removed. It reads
// each image once, and again only if another call could not.
func (s *Store) Unreadable() (map[string]error, error) {
	found := map[string]error{}
	err := s.db.View(func(tx *bbolt.Tx) error {
		for key := range s.index.suspects.Range {
			id := key.(string)
			value := tx.Bucket(imagesBucket).Get([]byte(id))
			if err := s.mark(id, value, map[string]bool{}, map[string]bool{}); err != nil && value != nil {
				found[id] = err
			} else {
				s.index.suspects.Delete(id)
			}
		}
		return nil
	})
	return found, err
}
