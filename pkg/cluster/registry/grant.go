package registry

import "maps"

// Grant sets and removes labels on an operator's behalf. On an error the node is unchanged.
func (n *Node) Grant(set Labels, unset []string) error {
	labels := edited(n.Labels, set, unset)
	if err := labels.Check(); err != nil {
		return err
	}
	n.Labels = labels
	n.Granted = edited(n.Granted, set, unset)
	return nil
}

// edited returns a changed copy, which is nil if it is empty.
func edited(l, set Labels, unset []string) Labels {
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
