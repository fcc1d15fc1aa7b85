package cluster

// Odd returns the change that makes an even number of voters odd by a demotion, or nothing. An
// even number survives no more losses than one less, and has one more member that can fail.
// The caller first gives Plan time to find a learner to promote.
func (c *Cluster) Odd(p Policy, health map[uint64]Health) []Step {
	voters := c.Voters()
	if p.Voters == 0 || len(voters)%2 == 1 {
		return nil
	}
	return demote(voters, 1, health)
}
