/* points.h: where a catalog's bucket has the recovery points, which both sites must know. */
#ifndef KOFN_SERVER_S3_HISTORY_POINTS_H
#define KOFN_SERVER_S3_HISTORY_POINTS_H

#define POINTS_FOLDER ".points/"
#define POINTS_FOLDER_END ".points0" /* sorts after its keys */
/* While this object of release 0.5.0 is not empty, nothing older expires in the backup. */
#define POINTS_HOLD POINTS_FOLDER "hold"

#endif
