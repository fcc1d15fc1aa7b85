package v2store

import (
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// Write runs a request in a transaction. What it makes lives with lease, or 0. When it
// fails, with an *Error, nothing has changed.
func Write(txn *mvcc.Txn, r *Request, lease int64) error {
	w := &writer{Request: r, txn: txn, view: txn.View(), lease: lease}
	if r.Path == "" && r.Op != OpInOrder {
		return w.fail(RootReadOnly, "/")
	}
	switch r.Op {
	case OpSet:
		return w.set()
	case OpCreate:
		return w.create(r.Path)
	case OpInOrder:
		return w.create(fmt.Sprintf("%s/%020d", r.Path, txn.Rev()))
	case OpUpdate:
		return w.update()
	case OpSwap:
		return w.swap()
	case OpDelete:
		return w.delete()
	case OpCompareDelete:
		return w.compareDelete()
	}
	return w.fail(InvalidForm, fmt.Sprintf("unknown operation %d", r.Op))
}

type writer struct {
	*Request
	txn   *mvcc.Txn
	view  *mvcc.View // before the write
	lease int64
}

func (w *writer) fail(code Code, cause string) error { return &Error{code, cause, w.view.Rev} }

// put writes the change that the event is about, which has to be the first of the revision.
func (w *writer) put(key, value string, created int64, action Action) {
	w.txn.Put([]byte(key), []byte(value), w.lease)
	w.txn.Note(int64(newNote(created, action, w.Refresh && action != ActionCreate)))
}

func (w *writer) set() error {
	old, isFile := file(w.view, w.Path)
	if !isFile {
		if w.Refresh {
			return missing(w.view, w.Path)
		}
		if _, ok := dir(w.view, w.Path); ok {
			return w.fail(NotFile, w.Path)
		}
		return w.add(w.Path, ActionSet)
	}
	if w.Dir {
		w.put(marker+w.Path+"/", "", w.txn.Rev(), ActionSet)
		w.txn.Delete(only(w.Path))
		return nil
	}
	w.put(w.Path, w.content(old), w.txn.Rev(), ActionSet)
	return nil
}

// content returns what the file is to hold.
func (w *writer) content(old Node) string {
	if w.Refresh {
		return string(old.v.Value())
	}
	return w.Value
}

func (w *writer) create(path string) error {
	if _, ok := file(w.view, path); ok {
		return w.fail(NodeExist, path)
	}
	if _, ok := dir(w.view, path); ok {
		return w.fail(NodeExist, path)
	}
	return w.add(path, ActionCreate)
}

// add makes a node where there is none, and the directories above it.
func (w *writer) add(path string, action Action) error {
	var above [][]byte
	markers, size := []byte(marker+path), 0
	for i := strings.LastIndexByte(path, '/'); i > 0; i = strings.LastIndexByte(path[:i], '/') {
		key := markers[:len(marker)+i+1]
		if get(w.view, key) != nil {
			break // so are those above
		}
		if get(w.view, key[len(marker):len(key)-1]) != nil { // a file
			if _, ok := dir(w.view, path[:i]); !ok {
				return w.fail(NotDir, path[:i])
			}
		}
		if size += len(key); size > maxMarkerBytes {
			return w.fail(InvalidField, "the path is too deep")
		}
		above = append(above, key)
	}
	if w.Dir {
		w.put(marker+path+"/", "", w.txn.Rev(), action)
	} else {
		w.put(path, w.Value, w.txn.Rev(), action)
	}
	for _, key := range above {
		w.txn.Put(key, nil, 0)
	}
	return nil
}

func (w *writer) update() error {
	old, err := Get(w.view, w.Path, w.Dir)
	if err != nil {
		return err
	}
	if !old.Dir {
		w.put(w.Path, w.content(old), created(old.v), ActionUpdate)
		return nil
	}
	if w.Value != "" {
		return w.fail(NotFile, w.Path)
	}
	w.put(marker+w.Path+"/", "", created(old.v), ActionUpdate)
	return nil
}

func (w *writer) swap() error {
	old, err := w.compare()
	if err != nil {
		return err
	}
	w.put(w.Path, w.content(old), created(old.v), ActionSwap)
	return nil
}

// compare returns the file if it is as the request wants it.
func (w *writer) compare() (Node, error) {
	old, err := Get(w.view, w.Path, false)
	if err != nil {
		return old, err
	}
	if old.Dir {
		return old, w.fail(NotFile, w.Path)
	}
	var differ []string
	if value := string(old.v.Value()); w.PrevValue != "" && w.PrevValue != value {
		differ = append(differ, fmt.Sprintf("[%s != %s]", w.PrevValue, value))
	}
	if w.PrevIndex != 0 && w.PrevIndex != old.v.Mod {
		differ = append(differ, fmt.Sprintf("[%d != %d]", w.PrevIndex, old.v.Mod))
	}
	if len(differ) > 0 {
		return old, w.fail(CompareFailed, strings.Join(differ, " "))
	}
	return old, nil
}

func (w *writer) compareDelete() error {
	old, err := w.compare()
	if err != nil {
		return err
	}
	w.remove(old, ActionCompareDelete)
	return nil
}

func (w *writer) delete() error {
	old, err := Get(w.view, w.Path, w.Dir || w.Recursive)
	if err != nil {
		return err
	}
	if old.Dir && !w.Dir && !w.Recursive {
		return w.fail(NotFile, w.Path)
	}
	if old.Dir && !w.Recursive && !empty(w.view, w.Path) {
		return w.fail(DirNotEmpty, w.Path)
	}
	w.remove(old, ActionDelete)
	return nil
}

// empty says whether nothing but its marker makes a directory be there.
func empty(view *mvcc.View, path string) bool {
	for _, space := range []string{marker, ""} {
		prefix := []byte(space + path + "/")
		n, _ := view.Count(prefix, after(prefix), 0) // the newest revision can always be read
		if space == marker && get(view, prefix) != nil {
			n--
		}
		if n > 0 {
			return false
		}
	}
	return true
}

func (w *writer) remove(old Node, action Action) {
	n := int64(newNote(created(old.v), action, false))
	if !old.Dir {
		w.txn.Delete(only(w.Path))
		w.txn.Note(n)
		return
	}
	key := marker + w.Path + "/"
	if len(w.txn.Delete(only(key))) == 0 {
		w.txn.Put([]byte(key), nil, 0) // so that the event has a change
	}
	w.txn.Note(n)
	removeBelow(w.txn, w.Path)
}

func removeBelow(txn *mvcc.Txn, path string) {
	for _, space := range []string{marker, ""} {
		prefix := []byte(space + path + "/")
		txn.Delete(prefix, after(prefix))
	}
}

// Expire deletes a key whose lease has ended. With a directory goes what it holds.
func Expire(txn *mvcc.Txn, key string) {
	for _, old := range txn.Delete(only(key)) {
		txn.Note(int64(newNote(created(old), ActionExpire, false)))
		if path, ok := strings.CutPrefix(key, marker); ok {
			removeBelow(txn, strings.TrimSuffix(path, "/"))
		}
	}
}

// only returns the bounds of one key.
func only(key string) (from, to []byte) { return []byte(key), []byte(key + "\x00") }
