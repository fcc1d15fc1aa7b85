package proc

// Tree sorts processes so that children follow their parent, and returns what to draw
// before each one's name, by PID. Those whose parent is not among them are roots; the
// order among siblings stays.
func Tree(processes []*Process) (sorted []*Process, indent map[int]string) {
	here := map[int]bool{}
	for _, p := range processes {
		here[p.PID] = true
	}
	children := map[int][]*Process{}
	var roots []*Process
	for _, p := range processes {
		if here[p.Parent] && p.Parent != p.PID {
			children[p.Parent] = append(children[p.Parent], p)
		} else {
			roots = append(roots, p)
		}
	}
	indent = map[int]string{}
	var add func(p *Process, branch, below string)
	add = func(p *Process, branch, below string) {
		sorted = append(sorted, p)
		indent[p.PID] = branch
		for i, child := range children[p.PID] {
			next := " |  "
			if i == len(children[p.PID])-1 {
				next = "    "
			}
			add(child, below+` \_ `, below+next)
		}
	}
	for _, p := range roots {
		add(p, "", "")
	}
	return sorted, indent
}
