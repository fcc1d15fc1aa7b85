package project

// BeforeStop is what Stop has taken from a service. A stopped service has no replicas, no lock and no schedule.
// It keeps its node, its images, its volumes and its containers.
type BeforeStop struct {
	Definition Definition `json:"keys,omitzero"` // has only scale and deploy
	Lock       *Lock      `json:"lock,omitempty"`
	Tasks      Tasks      `json:"tasks,omitzero"`
}

// IsStopped reports whether the service is a result of Stop.
func (s Service) IsStopped() bool { return s.BeforeStop != nil }

// Stop returns a service that runs nothing. A migration has nothing to stop.
func (s Service) Stop() Service {
	if s.IsStopped() || s.Once {
		return s
	}
	numbers := Service{Definition: Definition{}}.keysFrom(s, "scale", "deploy").Definition
	s.BeforeStop = &BeforeStop{Definition: numbers, Lock: s.Lock, Tasks: s.DeclaredTasks}
	s.Lock, s.DeclaredTasks = nil, Tasks{}
	if b := s.BeforeStop.Tasks.Backup; b != nil { // a restore needs its repository
		s.DeclaredTasks.Backup = b.unscheduled()
	}
	return s.WithScale(0)
}

// Start undoes Stop exactly.
func (s Service) Start() Service {
	before := s.BeforeStop
	if before == nil {
		return s
	}
	s.Lock, s.DeclaredTasks, s.BeforeStop = before.Lock, before.Tasks, nil
	return s.keysFrom(Service{Definition: before.Definition}, "scale", "deploy")
}

// WithScale returns a service with another number of containers on each of its nodes.
func (s Service) WithScale(replicas int) Service {
	number := encode(replicas)
	if deploy := get[object](s, "deploy"); deploy["replicas"] != nil { // Compose refuses two numbers that differ
		deploy["replicas"] = number
		s = s.with("deploy", encode(deploy))
	}
	return s.with("scale", number)
}
