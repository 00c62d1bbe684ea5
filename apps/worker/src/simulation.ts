// The cluster simulation in tools/campaign runs this worker logic without sockets or TensorFlow.
export { controlInbox, type FilledInbox } from './control/control-inbox.ts';
export { LeftBehindError } from './errors.ts';
export { ofRankZero } from './loop/from-rank-zero.ts';
export { drivePart, type GenerationWork } from './elastic/drive-part.ts';
export { encodeProgress, type Progress } from './loop/progress.ts';
export { noStanding, noteRefused, type RankState, syncRankState, whereItStands } from './elastic/rank-state.ts';
export { train, type TrainingLoop } from './loop/train.ts';
export { unlessEnded } from './loop/unless-ended.ts';
export { untilRecorded } from './control/until-recorded.ts';
