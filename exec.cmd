@rem The npm scripts begin with exec, which cmd.exe lacks. It finds this file instead, which runs the rest of the line.
@%*
