package engine

// KillNow is what Stop does when a container has had its time.
func (e *Engine) KillNow(c *Container) error {
	c.work.Lock()
	defer c.work.Unlock()
	return e.kill(c)
}

// ReadInside reads a file of a container, as for its users.
var ReadInside = inside

// Change edits a container's record.
func (e *Engine) Change(c *Container, change func(*Record)) error { return e.update(c, change) }

// Reads returns how often a container's record was read.
func (c *Container) Reads() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reads
}

// CloseDatabase makes every change of a record fail, as a full disk can.
func (e *Engine) CloseDatabase() error { return e.db.Close() }
