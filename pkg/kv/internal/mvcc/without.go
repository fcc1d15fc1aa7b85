package mvcc

// Without returns a view that lacks the keys in [from, to) at every revision. Its Changes still
// has them. The cost is that of deleting them.
func (v *View) Without(from, to []byte) *View {
	rest, edit := *v, v.keys.Edit()
	for it := range v.keys.All(from, to) {
		edit.Delete(it.Key)
	}
	rest.keys = edit.Tree()
	return &rest
}
