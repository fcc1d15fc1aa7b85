package project

import (
	"path"
	"slices"
	"time"
)

// LongestTransaction ends a transaction whatever its timeout. It leaves time for the stop and the savepoint.
const LongestTransaction = 24 * time.Hour

// A Transaction is an upgrade that nobody can write to until it has been judged, so that its failure can take the data back
// too. This is the order for one. The zero value is none. See docs/adr/0213-transactions.md.
type Transaction struct {
	Node     string `json:"node"` // that has all services of the application
	Revision int    `json:"revision"`
	// Timeout is how long the new version may show no sign of work before it serves.
	Timeout time.Duration `json:"timeout"`
}

// Longest returns how long the new version may take to serve, however much it works.
func (t Transaction) Longest() time.Duration { return 12 * t.Timeout }

// IsQueue guesses from a service's name and its image, without the tag, whether it may hold jobs for other services.
func IsQueue(service, image string) bool {
	queues := []string{"redis", "valkey", "keydb", "dragonfly", "rabbitmq", "nats", "beanstalkd"}
	return slices.Contains(queues, service) || slices.Contains(queues, path.Base(image))
}
