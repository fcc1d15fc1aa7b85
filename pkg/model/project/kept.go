package project

// StateFile, in a group's directory, has the record of package app/reconcile/state.
const StateFile = "state.json"
