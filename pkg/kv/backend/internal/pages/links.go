package pages

import "bytes"

// maxDepth is more levels than a tree can have, since each doubles the number of pages.
const maxDepth = 64

// A Mapping is the memory in which bbolt has the pages of a transaction. Its methods go where bbolt is
// about to go, and fail at a cycle of links, which would make bbolt use up the stack or the heap. Like
// bbolt, they panic at other damage, so the caller must recover.
type Mapping struct {
	Data     []byte
	PageSize int
}

// page returns a page with all that follows it, and its number of links.
func (m Mapping) page(id uint64, depth int) (page []byte, links int, err error) {
	if id < 2 || id >= uint64(len(m.Data)/m.PageSize) || depth > maxDepth {
		return nil, 0, broken("page %d is out of range or in a cycle", id)
	}
	page = m.Data[int(id)*m.PageSize:]
	switch kind, count := u16(page[8:]), u16(page[10:]); {
	case u64(page) != id:
	case kind == leafPage:
		return page, 0, nil
	case kind == branchPage && count > 0:
		return page, int(count), nil
	}
	return nil, 0, broken("page %d has a bad header", id)
}

func branchElement(page []byte, i int) (key []byte, child uint64) {
	element := page[headerSize+i*elementSize:]
	return element[u32(element):][:u32(element[4:])], u64(element[8:])
}

// CheckPath follows the links from a root page to the leaf for a key.
func (m Mapping) CheckPath(root uint64, key []byte) error {
	for id, depth := root, 0; ; depth++ {
		page, links, err := m.page(id, depth)
		if err != nil || links == 0 {
			return err
		}
		low, high := 0, links // the link is the last whose key is not greater, or the first
		for high-low > 1 {
			middle := (low + high) / 2
			if first, _ := branchElement(page, middle); bytes.Compare(first, key) <= 0 {
				low = middle
			} else {
				high = middle
			}
		}
		_, id = branchElement(page, low)
	}
}

// CheckTree follows all links below a root page.
func (m Mapping) CheckTree(root uint64) error { return m.checkBelow(root, 0) }

func (m Mapping) checkBelow(id uint64, depth int) error {
	page, links, err := m.page(id, depth)
	for i := 0; i < links && err == nil; i++ {
		_, child := branchElement(page, i)
		err = m.checkBelow(child, depth+1)
	}
	return err
}
