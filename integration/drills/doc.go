// Package drills does the tasks of an operator with the commands of docs/, on a real broker with
// ACLs, and compares the results with a batch. The service is in the directory shop, and that of
// the long story in meter. They and the tests have the build tag "drills", and only "make drills"
// and "make examples" run them. The drill "devices" builds its service from examples/devices.
package drills
