// The subcommands of `fanmill`.
#ifndef FANMILL_CLI_VERBS_H_
#define FANMILL_CLI_VERBS_H_

#include "lib/terminal/command.h"

namespace fanmill::cli {

// Each function registers one subcommand.
void AddRun(CommandSpec& app, CommandLine& line);
void AddContinue(CommandSpec& app, CommandLine& line);
void AddResults(CommandSpec& app, CommandLine& line);
void AddDashboard(CommandSpec& app, CommandLine& line);
void AddDoctor(CommandSpec& app, CommandLine& line);
void AddLogs(CommandSpec& app, CommandLine& line);
void AddSupervise(CommandSpec& app);
void AddSubmit(CommandSpec& app, CommandLine& line);
void AddStatus(CommandSpec& app, CommandLine& line);
void AddList(CommandSpec& app, CommandLine& line);
void AddWait(CommandSpec& app, CommandLine& line);
void AddReport(CommandSpec& app, CommandLine& line);
void AddStart(CommandSpec& app, CommandLine& line);
void AddCancel(CommandSpec& app, CommandLine& line);
void AddPause(CommandSpec& app, CommandLine& line);
void AddResume(CommandSpec& app, CommandLine& line);
void AddShare(CommandSpec& app, CommandLine& line);
void AddRetry(CommandSpec& app, CommandLine& line);
void AddExec(CommandSpec& app, CommandLine& line);
void AddPs(CommandSpec& app, CommandLine& line);
void AddShutdown(CommandSpec& app, CommandLine& line);
void AddUp(CommandSpec& app, CommandLine& line);
void AddAdd(CommandSpec& app, CommandLine& line);
void AddDown(CommandSpec& app, CommandLine& line);
void AddAllocate(CommandSpec& app, CommandLine& line);
void AddDrain(CommandSpec& app, CommandLine& line);
void AddPrune(CommandSpec& app, CommandLine& line);
void AddKeygen(CommandSpec& app, CommandLine& line);
void AddInvite(CommandSpec& app, CommandLine& line);
void AddRevoke(CommandSpec& app, CommandLine& line);
void AddTrust(CommandSpec& app, CommandLine& line);
void AddPeople(CommandSpec& app, CommandLine& line);
void AddJoin(CommandSpec& app, CommandLine& line);
void AddLeave(CommandSpec& app, CommandLine& line);
void AddUsage(CommandSpec& app, CommandLine& line);
void AddBackup(CommandSpec& app, CommandLine& line);
void AddRestore(CommandSpec& app, CommandLine& line);
void AddRestart(CommandSpec& app, CommandLine& line);
void AddVerify(CommandSpec& app, CommandLine& line);
void AddDemo(CommandSpec& app, CommandLine& line);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_VERBS_H_
