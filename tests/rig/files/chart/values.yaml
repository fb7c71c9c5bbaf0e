tag: "1"
fixedUser: true
