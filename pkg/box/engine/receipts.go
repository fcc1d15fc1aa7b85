package engine

import (
	"slices"

	"go.etcd.io/bbolt"
)

// receiptsBucket holds the Transfer IDs of removed containers. A sender that missed the
// acknowledgement may ask at any later time, and must not be told to send a second copy.
const receiptsBucket = "receipts"

// forget deletes a container's record and keeps its receipt, in one transaction.
func forget(tx *bbolt.Tx, r *Record) error {
	if needs := tx.Bucket([]byte(needsBucket)); needs != nil {
		if err := needs.Delete([]byte(r.ID)); err != nil {
			return err
		}
	}
	if err := tx.Bucket(containersBucket).Delete([]byte(r.ID)); err != nil || !IsID(r.Transfer) {
		return err
	}
	receipts, err := tx.CreateBucketIfNotExists([]byte(receiptsBucket))
	if err != nil {
		return err
	}
	return receipts.Put([]byte(r.Transfer), []byte(r.ID))
}

// Received reports whether a transfer was committed here, even if the container has left.
func (e *Engine) Received(transfer string) (received bool, err error) {
	if transfer == "" {
		return false, nil
	}
	// In this order: a container leaves the list after its receipt is written.
	if slices.ContainsFunc(e.List(), func(c *Container) bool { return c.Record().Transfer == transfer }) {
		return true, nil
	}
	err = e.db.View(func(tx *bbolt.Tx) error {
		receipts := tx.Bucket([]byte(receiptsBucket))
		received = receipts != nil && receipts.Get([]byte(transfer)) != nil
		return nil
	})
	return received, err
}

// Reject removes a container that has arrived but cannot be used. It leaves no receipt,
// because the sender keeps its own copy.
func (e *Engine) Reject(c *Container) error {
	if err := e.dropReceipt(c); err != nil {
		return err
	}
	return e.Gone(c)
}

func (e *Engine) dropReceipt(c *Container) error {
	return e.update(c, func(r *Record) { r.Transfer = "" })
}
