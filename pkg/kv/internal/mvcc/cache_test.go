package mvcc

import "testing"

func TestTheCacheLetsGoOfCompactedKeys(t *testing.T) {
	c := NewCache(nil, 1<<20, 1<<20)
	var versions []*Version
	for revision := range int64(100) {
		versions = append(versions, NewVersion(make([]byte, 4096), make([]byte, 130), 2, 2+revision, 0, 1, 0))
	}
	c.Stored(versions[:90])
	c.Retire(versions[1:]) // the last ones come and go in one batch
	c.Stored(versions[90:])
	if bytes, _ := c.Usage(); bytes != versions[0].cost() || len(versions[50].Value()) != 130 {
		t.Errorf("the cache has %d bytes", bytes)
	}
}
