//go:build full && !client

package simulation

import "testing"

func TestAThousandNodes(t *testing.T) { requireLinearCost(t, 100, 1000) }
