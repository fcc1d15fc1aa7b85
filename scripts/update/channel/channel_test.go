package channel

import (
	"testing"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

func worldIn(p product, newStore func(*testing.T) store) sequence.Start {
	return func(t *testing.T) sequence.World { return newWorld(t, p, newStore(t)) }
}

// Without a lock, both commands of a step write metadata of the same version, or one undoes the other.
const twoSigners = `
add 1.0.1 & refresh --targets ; order 841
pause 1.0.1 & renew ; order 3 ; kill 8
`

func TestChannel(t *testing.T) {
	p := buildProduct(t)
	t.Run("bucket", func(t *testing.T) { sequence.Replay(t, worldIn(p, inBucket(ignored)), twoSigners) })
	t.Run("registry", func(t *testing.T) { sequence.Run(t, sequence.Size{Seeds: 1, Steps: 2}, worldIn(p, inRegistry)) })
}
