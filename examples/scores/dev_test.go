package main

import "os"

func Example_dev() {
	os.Args = []string{"scores", "dev", "input.jsonl"}
	main()
	// Output:
	// scored-claims  "c1"  {"Cents":5000,"Risk":0.25}
}
