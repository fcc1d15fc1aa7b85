package engine

// KillNow is what Stop does when a container has had its time.
func (e *Engine) KillNow(c *Container) error {
	c.work.Lock()
	defer c.work.Unlock()
	return e.kill(c)
}

// ReadInside reads a file of a container, as for its users.
var ReadInside = inside
