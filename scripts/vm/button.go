package vm

// PressPowerButton asks the guest to shut down, as a hypervisor does.
func (m *Machine) PressPowerButton() error {
	_, err := m.human("system_powerdown")
	return err
}
