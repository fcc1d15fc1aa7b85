package rollout

import "github.com/corebox-os/corebox/pkg/model/labels"

// A Selector chooses nodes by their labels. All its terms must hold; the zero value chooses
// every node. As text it is Kubernetes' equality syntax: role=web,zone!=a,ssd,!canary.
type Selector = labels.Selector

// ParseSelector reads a selector, and refuses one that no node could match.
func ParseSelector(text string) (Selector, error) { return labels.ParseSelector(text) }
