package registry

import "maps"

// Grant sets and removes labels on an operator's behalf. On an error the node is unchanged.
func (n *Node) Grant(set Labels, unset []string) error {
	labels := n.Labels.edited(set, unset)
	if err := labels.Check(); err != nil {
		return err
	}
	n.Labels = labels
	n.Granted = n.Granted.edited(set, unset)
	return nil
}

// edited returns a changed copy, which is nil if it is empty.
func (l Labels) edited(set Labels, unset []string) Labels {
	result := Labels{}
	maps.Copy(result, l)
	for _, key := range unset {
		delete(result, key)
	}
	maps.Copy(result, set)
	if len(result) == 0 {
		return nil
	}
	return result
}

// Contains reports whether l has all of the other labels, with the same values.
func (l Labels) Contains(other Labels) bool {
	for key, want := range other {
		value, found := l[key]
		if !found || value != want {
			return false
		}
	}
	return true
}
